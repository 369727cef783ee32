package s3

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"
)

// Keys that another program renews in the shared file are used without a restart.
func TestRenewedKeysAreUsed(t *testing.T) {
	file := filepath.Join(t.TempDir(), "credentials")
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", file)
	t.Setenv("AWS_CONFIG_FILE", os.DevNull)
	t.Setenv("AWS_ACCESS_KEY_ID", "")
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	write := func(key string) {
		if err := os.WriteFile(file, fmt.Appendf(nil, "[default]\naws_access_key_id = %s\naws_secret_access_key = x\n", key), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	synctest.Test(t, func(t *testing.T) {
		write("old")
		st, err := Open(t.Context(), Config{Bucket: "bucket", Region: "x"})
		if err != nil {
			t.Fatal(err)
		}
		for i, want := range []string{"old", "old", "new"} {
			if write(want); i == 1 { // it is just being written
				if err := os.Truncate(file, 0); err != nil {
					t.Fatal(err)
				}
			}
			<-time.After(readAgain)
			got, err := st.client.Options().Credentials.Retrieve(t.Context())
			if err != nil || got.AccessKeyID != want {
				t.Errorf("the key is %q, want %q, %v", got.AccessKeyID, want, err)
			}
		}
		if err := st.Close(); err != nil {
			t.Fatal(err)
		}
	})
}

// A token that expires on the way to the server gets its request denied.
func TestATokenIsRenewedBeforeItExpires(t *testing.T) {
	if _, err := exec.LookPath("cat"); err != nil {
		t.Skip(err)
	}
	dir := t.TempDir()
	write := func(name, text string) string {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return filepath.Join(dir, name)
	}
	t.Setenv("AWS_CONFIG_FILE", write("config", "[default]\ncredential_process = cat "+write("token", "")+"\n"))
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", os.DevNull)
	t.Setenv("AWS_ACCESS_KEY_ID", "")
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	st, err := Open(t.Context(), Config{Bucket: "bucket", Region: "x"})
	if err != nil {
		t.Fatal(err)
	}
	defer st.Close()
	for _, want := range []string{"old", "new"} {
		write("token", fmt.Sprintf(`{"Version":1,"AccessKeyId":%q,"SecretAccessKey":"x","Expiration":%q}`,
			want, time.Now().Add(20*time.Second).Format(time.RFC3339)))
		if got, err := st.client.Options().Credentials.Retrieve(t.Context()); err != nil || got.AccessKeyID != want {
			t.Errorf("the key is %q, want %q, %v", got.AccessKeyID, want, err)
		}
	}
}
