package raftbroker

import (
	"context"
	"iter"

	"raftbroker.org/raftbroker/contract"
)

type (
	// GroupSettings holds a group's subjects, lease duration and retry settings. A nil field uses its default.
	GroupSettings = contract.GroupSettings
	// GroupStart is a group's start position in its subjects.
	GroupStart = contract.GroupStart
	// GroupDescription holds a group's settings and backlog.
	GroupDescription = contract.GroupDescription
	// WorkerDescription describes a group's worker and the messages it holds.
	WorkerDescription = contract.WorkerDescription
	// Retry is a message that has failed and will be tried again.
	Retry = contract.Retry
	// Position is a group's progress in a subject.
	Position = contract.Position
	// DeadLetterDescription is a message that a group has stopped retrying.
	DeadLetterDescription = contract.DeadLetter
)

// Groups manages consumer groups and their dead letters. Calls for a nonexistent group or dead letter fail with
// GROUP_NOT_FOUND or DEAD_LETTER_NOT_FOUND.
type Groups struct{ nodes *nodes }

// Groups returns the consumer group administration API.
func (c *Client) Groups() Groups { return Groups{c.nodes} }

// Create creates a group, which starts at the earliest messages of its subjects if start is nil. An existing group is
// left unchanged; the call fails with GROUP_EXISTS if the existing group has different subjects, ordering or fairness
// depth.
func (g Groups) Create(ctx context.Context, group string, settings *GroupSettings, start *GroupStart) (*GroupDescription, error) {
	request := &contract.CreateGroupRequest{Name: group, Settings: settings, Start: start}
	return call[GroupDescription](ctx, g.nodes, contract.Admin_CreateGroup_FullMethodName, request, repeatable)
}

// List returns the groups, sorted by name. Results are fetched one page at a time.
func (g Groups) List(ctx context.Context) iter.Seq2[*GroupDescription, error] {
	return pages(func(token string) ([]*GroupDescription, string, error) {
		request := &contract.ListGroupsRequest{PageToken: token}
		page, err := call[contract.ListGroupsResponse](ctx, g.nodes, contract.Admin_ListGroups_FullMethodName, request, repeatable)
		return page.GetGroups(), page.GetNextPageToken(), err
	})
}

// Describe returns a group's description, including its backlog.
func (g Groups) Describe(ctx context.Context, group string) (*GroupDescription, error) {
	request := &contract.DescribeGroupRequest{Name: group}
	return call[GroupDescription](ctx, g.nodes, contract.Admin_DescribeGroup_FullMethodName, request, repeatable)
}

// Update changes the settings that are not nil.
func (g Groups) Update(ctx context.Context, group string, settings *GroupSettings) (*GroupDescription, error) {
	request := &contract.UpdateGroupRequest{Name: group, Settings: settings}
	return call[GroupDescription](ctx, g.nodes, contract.Admin_UpdateGroup_FullMethodName, request, repeatable)
}

// Pause stops deliveries. Workers can still settle the messages they hold.
func (g Groups) Pause(ctx context.Context, group string) (*GroupDescription, error) {
	return g.Update(ctx, group, &GroupSettings{Paused: new(true)})
}

// Resume resumes deliveries to a paused group.
func (g Groups) Resume(ctx context.Context, group string) (*GroupDescription, error) {
	return g.Update(ctx, group, &GroupSettings{Paused: new(false)})
}

// Seek moves the group's cursor in all of its subjects. Workers lose their leases.
func (g Groups) Seek(ctx context.Context, group string, start *GroupStart) (*GroupDescription, error) {
	return g.seek(ctx, &contract.SeekGroupRequest{Name: group, To: &contract.SeekGroupRequest_Start{Start: start}})
}

// SeekSubject moves the group's cursor in one subject so that id is delivered next.
func (g Groups) SeekSubject(ctx context.Context, group, subject string, id int64) (*GroupDescription, error) {
	to := &contract.SeekGroupRequest_Message{Message: &contract.SubjectId{Subject: subject, Id: id}}
	return g.seek(ctx, &contract.SeekGroupRequest{Name: group, To: to})
}

func (g Groups) seek(ctx context.Context, request *contract.SeekGroupRequest) (*GroupDescription, error) {
	// Send at most once, because a repeated seek would redeliver messages that were settled in the meantime.
	return call[GroupDescription](ctx, g.nodes, contract.Admin_SeekGroup_FullMethodName, request, atMostOnce)
}

// Delete deletes a group and its dead letters, and stops its workers. The subjects keep their messages.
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

// Retries returns the messages awaiting a retry, sorted by subject and ID. Results are fetched one page at a time.
func (g Groups) Retries(ctx context.Context, group string) iter.Seq2[*Retry, error] {
	return pages(func(token string) ([]*Retry, string, error) {
		request := &contract.ListRetriesRequest{Group: group, PageToken: token}
		page, err := call[contract.ListRetriesResponse](ctx, g.nodes, contract.Admin_ListRetries_FullMethodName, request, repeatable)
		return page.GetRetries(), page.GetNextPageToken(), err
	})
}

// Positions returns each group's position in a subject, sorted by group.
func (g Groups) Positions(ctx context.Context, subject string) ([]*Position, error) {
	request := &contract.ListPositionsRequest{Subject: subject}
	response, err := call[contract.ListPositionsResponse](ctx, g.nodes, contract.Admin_ListPositions_FullMethodName, request, repeatable)
	return response.GetPositions(), err
}

// DeadLetters returns the dead letters without their bodies, sorted by subject and ID. Results are fetched one page at
// a time.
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

// ResendDeadLetter redelivers a dead letter to its group and removes the dead letter. It returns the ID assigned to the
// message.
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
