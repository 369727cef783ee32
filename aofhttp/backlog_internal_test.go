package aofhttp

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/internal/access"
)

func TestABusyCallerFillsTheJournalOnlyWhileItIsAlone(t *testing.T) {
	t.Run("appends", func(t *testing.T) { fillsTheJournal(t, "/v1/streams/s/records", "%s") })
	t.Run("commits", func(t *testing.T) {
		fillsTheJournal(t, "/v1/commits", `{"append":[{"stream":"s","records":[{"data":"%s"}]}]}`)
	})
}

// fillsTheJournal sends records to a path. form makes a body of the data of one.
func fillsTheJournal(t *testing.T, path, form string) {
	synctest.Test(t, func(t *testing.T) {
		disk := aoftest.NewDisk(t)
		store := disk.Open(&aof.Options{HotFileSize: 8 << 20, HotOnly: true})
		h, err := New(store, Options{Allow: func(r *http.Request) (Caller, error) {
			return Caller{Name: r.Header.Get("Name"), May: func(Right, string) bool { return true }}, nil
		}})
		if err != nil {
			t.Fatal(err)
		}
		defer h.Drain()
		appends := func(why, caller string, bytes, want int) {
			t.Helper()
			body, w := strings.NewReader(fmt.Sprintf(form, strings.Repeat("r", bytes))), httptest.NewRecorder()
			r := httptest.NewRequestWithContext(t.Context(), "POST", path+"?ack=accepted", body)
			r.Header.Set("Name", caller)
			if h.ServeHTTP(w, r); w.Code != want {
				t.Errorf("%s: %d %s", why, w.Code, w.Body)
			}
		}
		st, err := store.OpenStream(t.Context(), "s", nil)
		if err == nil { // the store begins with a small file
			_, err = st.Append(t.Context(), make([]byte, access.BacklogBytes))
		}
		if err != nil {
			t.Fatal(err)
		}
		defer entered(t, h.memory, access.FewRequests).Leave()
		synctest.Wait()
		hold := disk.HoldSyncs()
		defer hold.Release()
		appends("alone", "x", access.BacklogBytes, 202)
		appends("still alone", "x", access.LargeAppend, 202)
		appends("another caller", "y", 1, 202)
		appends("the backlog begins", "x", access.BacklogBytes, 202)
		appends("the backlog is long", "x", access.LargeAppend, 503)
		appends("a small append", "x", 100, 202)
		<-time.After(access.CompanyTime)
		appends("alone again", "x", access.LargeAppend, 202)
		appends("another caller again", "y", access.LargeAppend, 202)
		appends("the backlog is still long", "x", access.LargeAppend, 503)
		time.AfterFunc(roomWait/2, hold.Release)
		appends("the disk catches up", "x", access.LargeAppend, 202)
		if next := st.Bounds().Next; next != 10 {
			t.Errorf("the next record is %d", next)
		}
	})
}
