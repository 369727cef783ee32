package docs_test

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

func TestTheKafkaGuideShowsTheExampleAsItIs(t *testing.T) {
	page, err := os.ReadFile("kafka/guide.md")
	if err != nil {
		t.Fatal(err)
	}
	example, err := os.ReadFile("../test/kafka/example_test.go")
	if err != nil {
		t.Fatal(err)
	}
	shown := regexp.MustCompile("(?ms)^```go\n(.*?)^```$").FindSubmatch(page)
	if shown == nil {
		t.Fatal("the guide shows no Go code")
	}
	if unindented := strings.ReplaceAll(string(example), "\n\t", "\n"); !strings.Contains(unindented, string(shown[1])) {
		t.Errorf("the guide shows code that the example does not have:\n%s", shown[1])
	}
}
