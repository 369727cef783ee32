package access

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
)

func refuse(busy bool, _ int64, _ string) error {
	if busy {
		return errors.New("busy")
	}
	return errors.New("too-large")
}

func kindOfRefusal(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}

func (a *Budget) entered(t *testing.T, caller string) *Ticket {
	t.Helper()
	c := &Ticket{}
	if err := a.Enter(c, caller, 1, false, refuse); err != nil {
		t.Fatal(err)
	}
	return c
}

// One caller never has all requests that there may be, whatever the others do.
func TestACallerHasItsShareOfTheRequests(t *testing.T) {
	a := NewBudget(100, 300, 6)
	var leave []func()
	enter := func(caller string, weight int, want string) {
		t.Helper()
		c := &Ticket{}
		err := a.Enter(c, caller, weight, true, refuse)
		if kindOfRefusal(err) != want {
			t.Errorf("%s takes %d more: %v", caller, weight, err)
		}
		if err == nil {
			leave = append(leave, c.Leave)
		}
	}
	enter("a", 4, "")
	enter("a", 4, "busy")
	enter("a", 1, "")
	enter("a", 1, "")
	enter("a", 1, "busy")
	enter("b", 4, "")
	leave[0]()
	enter("a", 4, "")
	for _, end := range leave[1:] {
		end()
	}
	if len(a.shares) > 0 {
		t.Errorf("%v are left", a.shares)
	}
}

// In each row, requests take memory one after the other. They are named after their callers.
func TestWhoGetsMemory(t *testing.T) {
	type step struct {
		request string
		use     use
		bytes   int64
		refusal string
	}
	const b, a = forBodies, forAnswers
	for name, steps := range map[string][]step{
		"a caller has half of the bodies": {
			{"x1", b, 20, ""},
			{"x2", b, 20, ""},
			{"x3", b, 20, "busy"},
			{"y1", b, 25, ""},
			{"y2", b, 25, ""},
		},
		"and half of the answers": {
			{"x1", a, 12, ""},
			{"x2", a, 12, ""},
			{"x3", a, 12, "busy"},
			{"y1", a, 12, ""},
			{"y2", a, 12, ""},
			{"z1", a, 2, ""},
			{"z2", a, 1, "busy"},
		},
		"bodies keep their half": {
			{"x1", a, 25, ""},
			{"y1", a, 25, ""},
			{"z1", a, 200, ""},
			{"x2", b, 25, ""},
			{"x3", b, 25, ""},
			{"x4", b, 1, "busy"},
		},
		"an outsized body has an end": {
			{"x1", b, 250, ""},
			{"x1", b, 50, ""},
			{"x1", b, 1, "too-large"},
			{"y1", b, 301, "too-large"},
		},
		"so has an outsized answer": {{"x1", a, 300, ""}, {"x1", a, 1, "too-large"}},
		"it takes nothing from others": {
			{"x1", b, 40, ""},
			{"x1", b, 260, ""},
			{"x2", b, 1, "busy"},
			{"y1", b, 100, ""},
			{"z1", b, 1, "busy"},
		},
		"it is one at a time": {
			{"x1", b, 200, ""},
			{"y1", b, 200, "busy"},
			{"x1", b, -200, ""},
			{"y1", b, 200, ""},
		},
		"small ones do not keep it out": {{"x1", b, 10, ""}, {"x2", b, 200, ""}, {"x2", b, 100, "busy"}},
		"what is given back is free again": {
			{"x1", a, 20, ""},
			{"x2", a, 10, "busy"},
			{"x1", a, -5, ""},
			{"x2", a, 10, ""},
		},
	} {
		all, requests := NewBudget(100, 300, 6), map[string]*Ticket{}
		for i, s := range steps {
			if requests[s.request] == nil {
				requests[s.request] = all.entered(t, s.request[:1])
			}
			h := [uses]*Holding{&requests[s.request].Bodies, &requests[s.request].Answers}[s.use]
			if err := h.Hold(s.bytes); kindOfRefusal(err) != s.refusal {
				t.Errorf("%s, step %d: %v", name, i, err)
			}
		}
		for _, c := range requests {
			if c.Leave(); c.Answers.Hold(1) == nil {
				t.Errorf("%s: a request that has ended gets memory", name)
			}
		}
		if all.held != [uses]int64{} || all.outsized != [uses]*Holding{} {
			t.Errorf("%s: %v and %v are left", name, all.held, all.outsized)
		}
	}
}

func TestOnlyWhoHoldsNoMemoryWaitsForSome(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := NewBudget(100, 300, 6)
		first, second := a.entered(t, "x"), a.entered(t, "x")
		if err := errors.Join(first.Bodies.Await(t.Context(), 25), second.Bodies.Await(t.Context(), 20)); err != nil {
			t.Fatal(err)
		}
		if err := second.Bodies.Await(t.Context(), 290); kindOfRefusal(err) != "too-large" {
			t.Error(err)
		}
		if err := a.entered(t, "y").Bodies.Hold(200); err != nil {
			t.Fatal(err)
		}
		if err := second.Bodies.Await(t.Context(), 20); kindOfRefusal(err) != "busy" {
			t.Errorf("who holds some: %v", err)
		}
		ctx, end := context.WithCancel(t.Context())
		got := make(chan error, 2)
		for range 2 {
			go func() { got <- a.entered(t, "x").Bodies.Await(ctx, 20) }()
		}
		if synctest.Wait(); len(got) > 0 {
			t.Fatalf("who holds none did not wait: %v", <-got)
		}
		first.Leave()
		if synctest.Wait(); len(got) != 1 || <-got != nil {
			t.Error("there is memory for one of them")
		}
		if end(); !errors.Is(<-got, context.Canceled) {
			t.Error("the other one does not end with its context")
		}
	})
}
