package fsys

import "testing"

func TestWhichFilesAreOfSending(t *testing.T) {
	for name, want := range map[string]bool{
		"send-0123456789abcdef": true, "sent-0123456789abcdef.tmp": true, "send-0123456789abcdef.lock": true,
		"send-0123456789abcdef.bak": false, "send-mail.lock": false,
	} {
		if got := OfSending(name); got != want {
			t.Errorf("%s: %v", name, got)
		}
	}
}
