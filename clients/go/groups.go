package raftbroker

import (
	"context"
	"iter"

	"raftbroker.org/raftbroker/contract"
)

type (
	// GroupSettings has the subjects of a group, its lease and its retries. A nil field has its default.
	GroupSettings = contract.GroupSettings
	// GroupStart is where a group starts in its subjects.
	GroupStart = contract.GroupStart
	// GroupDescription has the settings and the backlog of a group.
	GroupDescription = contract.GroupDescription
	// WorkerDescription has a worker of a group, and the messages that it holds.
	WorkerDescription = contract.WorkerDescription
	// Retry is a message that has failed and will be tried again.
	Retry = contract.Retry
	// Position is how far a group has come in a subject.
	Position = contract.Position
	// DeadLetterDescription is a message that a group has given up.
	DeadLetterDescription = contract.DeadLetter
)

// Groups administers groups and their dead letters. One that does not exist gives the reason GROUP_NOT_FOUND or DEAD_LETTER_NOT_FOUND.
type Groups struct{ nodes *nodes }

// Groups returns the administration of groups.
func (c *Client) Groups() Groups { return Groups{c.nodes} }

// Create creates a group; with a nil start, at the earliest messages of its subjects. It keeps an existing group as it is, and
// fails with GROUP_EXISTS if that has other subjects, another order or another fairness depth.
func (g Groups) Create(ctx context.Context, group string, settings *GroupSettings, start *GroupStart) (*GroupDescription, error) {
	request := &contract.CreateGroupRequest{Name: group, Settings: settings, Start: start}
	return call[GroupDescription](ctx, g.nodes, contract.Admin_CreateGroup_FullMethodName, request, repeatable)
}

// List returns the groups, sorted by name. It reads a page at a time.
func (g Groups) List(ctx context.Context) iter.Seq2[*GroupDescription, error] {
	return pages(func(token string) ([]*GroupDescription, string, error) {
		request := &contract.ListGroupsRequest{PageToken: token}
		page, err := call[contract.ListGroupsResponse](ctx, g.nodes, contract.Admin_ListGroups_FullMethodName, request, repeatable)
		return page.GetGroups(), page.GetNextPageToken(), err
	})
}

// Describe describes a group, with its backlog.
func (g Groups) Describe(ctx context.Context, group string) (*GroupDescription, error) {
	request := &contract.DescribeGroupRequest{Name: group}
	return call[GroupDescription](ctx, g.nodes, contract.Admin_DescribeGroup_FullMethodName, request, repeatable)
}

// Update changes the settings that are not nil.
func (g Groups) Update(ctx context.Context, group string, settings *GroupSettings) (*GroupDescription, error) {
	request := &contract.UpdateGroupRequest{Name: group, Settings: settings}
	return call[GroupDescription](ctx, g.nodes, contract.Admin_UpdateGroup_FullMethodName, request, repeatable)
}

// Pause stops deliveries. Workers can still settle what they hold.
func (g Groups) Pause(ctx context.Context, group string) (*GroupDescription, error) {
	return g.Update(ctx, group, &GroupSettings{Paused: new(true)})
}

// Resume ends a pause.
func (g Groups) Resume(ctx context.Context, group string) (*GroupDescription, error) {
	return g.Update(ctx, group, &GroupSettings{Paused: new(false)})
}

// Seek moves all subjects of a group. Workers lose their leases.
func (g Groups) Seek(ctx context.Context, group string, start *GroupStart) (*GroupDescription, error) {
	return g.seek(ctx, &contract.SeekGroupRequest{Name: group, To: &contract.SeekGroupRequest_Start{Start: start}})
}

// SeekSubject moves one subject of a group, so that id is delivered next.
func (g Groups) SeekSubject(ctx context.Context, group, subject string, id int64) (*GroupDescription, error) {
	to := &contract.SeekGroupRequest_Message{Message: &contract.SubjectId{Subject: subject, Id: id}}
	return g.seek(ctx, &contract.SeekGroupRequest{Name: group, To: to})
}

func (g Groups) seek(ctx context.Context, request *contract.SeekGroupRequest) (*GroupDescription, error) {
	// A second seek would deliver messages again that were settled in between.
	return call[GroupDescription](ctx, g.nodes, contract.Admin_SeekGroup_FullMethodName, request, atMostOnce)
}

// Delete deletes a group with its dead letters, and ends its workers. The subjects keep their messages.
func (g Groups) Delete(ctx context.Context, group string) error {
	request := &contract.DeleteGroupRequest{Name: group}
	_, err := call[contract.DeleteGroupResponse](ctx, g.nodes, contract.Admin_DeleteGroup_FullMethodName, request, atMostOnce)
	return err
}

// Workers returns the workers of a group, sorted by name.
func (g Groups) Workers(ctx context.Context, group string) ([]*WorkerDescription, error) {
	request := &contract.ListWorkersRequest{Group: group}
	response, err := call[contract.ListWorkersResponse](ctx, g.nodes, contract.Admin_ListWorkers_FullMethodName, request, repeatable)
	return response.GetWorkers(), err
}

// Retries returns the messages that will be tried again, by subject and id. It reads a page at a time.
func (g Groups) Retries(ctx context.Context, group string) iter.Seq2[*Retry, error] {
	return pages(func(token string) ([]*Retry, string, error) {
		request := &contract.ListRetriesRequest{Group: group, PageToken: token}
		page, err := call[contract.ListRetriesResponse](ctx, g.nodes, contract.Admin_ListRetries_FullMethodName, request, repeatable)
		return page.GetRetries(), page.GetNextPageToken(), err
	})
}

// Positions returns how far each group has come in a subject, sorted by group.
func (g Groups) Positions(ctx context.Context, subject string) ([]*Position, error) {
	request := &contract.ListPositionsRequest{Subject: subject}
	response, err := call[contract.ListPositionsResponse](ctx, g.nodes, contract.Admin_ListPositions_FullMethodName, request, repeatable)
	return response.GetPositions(), err
}

// DeadLetters returns the dead letters without bodies, by subject and id. It reads a page at a time.
func (g Groups) DeadLetters(ctx context.Context, group string) iter.Seq2[*DeadLetterDescription, error] {
	return pages(func(token string) ([]*DeadLetterDescription, string, error) {
		request := &contract.ListDeadLettersRequest{Group: group, PageToken: token}
		page, err := call[contract.ListDeadLettersResponse](ctx, g.nodes, contract.Admin_ListDeadLetters_FullMethodName, request, repeatable)
		return page.GetDeadLetters(), page.GetNextPageToken(), err
	})
}

// ReadDeadLetter returns a dead letter with its body and headers.
func (g Groups) ReadDeadLetter(ctx context.Context, group, subject string, id int64) (*DeadLetterDescription, error) {
	request := &contract.DeadLetterRequest{Group: group, Subject: subject, Id: id}
	return call[DeadLetterDescription](ctx, g.nodes, contract.Admin_ReadDeadLetter_FullMethodName, request, repeatable)
}

// ResendDeadLetter delivers a dead letter to its group again, and removes it. It returns the id that the message gets.
func (g Groups) ResendDeadLetter(ctx context.Context, group, subject string, id int64) (int64, error) {
	request := &contract.DeadLetterRequest{Group: group, Subject: subject, Id: id}
	response, err := call[contract.ResendDeadLetterResponse](ctx, g.nodes, contract.Admin_ResendDeadLetter_FullMethodName, request, atMostOnce)
	return response.GetId(), err
}

// DropDeadLetter removes a dead letter.
func (g Groups) DropDeadLetter(ctx context.Context, group, subject string, id int64) error {
	request := &contract.DeadLetterRequest{Group: group, Subject: subject, Id: id}
	_, err := call[contract.DropDeadLetterResponse](ctx, g.nodes, contract.Admin_DropDeadLetter_FullMethodName, request, atMostOnce)
	return err
}
