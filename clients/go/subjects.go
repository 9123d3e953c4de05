package raftbroker

import (
	"context"
	"iter"

	"raftbroker.org/raftbroker/contract"
)

type (
	// SubjectSettings holds a subject's limits. A nil field keeps its value; 0 removes a limit.
	SubjectSettings = contract.SubjectSettings
	// SubjectDescription holds the IDs, sizes and settings of a subject.
	SubjectDescription = contract.SubjectDescription
)

// Subjects manages subjects. Calls for a nonexistent subject fail with SUBJECT_NOT_FOUND.
type Subjects struct{ nodes *nodes }

// Subjects returns the subject administration API.
func (c *Client) Subjects() Subjects { return Subjects{c.nodes} }

// Create creates a subject with its own settings, or fails with SUBJECT_EXISTS. This call is optional, because the
// first publish creates a subject automatically.
func (s Subjects) Create(ctx context.Context, subject string, settings *SubjectSettings) (*SubjectDescription, error) {
	request := &contract.CreateSubjectRequest{Subject: subject, Settings: settings}
	return call[SubjectDescription](ctx, s.nodes, contract.Admin_CreateSubject_FullMethodName, request, atMostOnce)
}

// Update changes the settings that are not nil.
func (s Subjects) Update(ctx context.Context, subject string, settings *SubjectSettings) (*SubjectDescription, error) {
	request := &contract.UpdateSubjectRequest{Subject: subject, Settings: settings}
	return call[SubjectDescription](ctx, s.nodes, contract.Admin_UpdateSubject_FullMethodName, request, repeatable)
}

// Describe returns a subject's description, which reflects all changes acknowledged before the call.
func (s Subjects) Describe(ctx context.Context, subject string) (*SubjectDescription, error) {
	request := &contract.DescribeSubjectRequest{Subject: subject}
	return call[SubjectDescription](ctx, s.nodes, contract.Admin_DescribeSubject_FullMethodName, request, repeatable)
}

// List returns the subjects that begin with a prefix, sorted by name. Results are fetched one page at a time.
func (s Subjects) List(ctx context.Context, prefix string) iter.Seq2[*SubjectDescription, error] {
	return pages(func(token string) ([]*SubjectDescription, string, error) {
		request := &contract.ListSubjectsRequest{Prefix: prefix, PageToken: token}
		page, err := call[contract.ListSubjectsResponse](ctx, s.nodes, contract.Admin_ListSubjects_FullMethodName, request, repeatable)
		return page.GetSubjects(), page.GetNextPageToken(), err
	})
}

// Purge removes the messages up to the given ID, or all messages if the ID is 0. It returns the lowest ID that may
// still have a message.
func (s Subjects) Purge(ctx context.Context, subject string, upToID int64) (int64, error) {
	request := &contract.PurgeSubjectRequest{Subject: subject, UpToId: upToID}
	// Send a full purge at most once, because a retry would remove messages published in the meantime.
	response, err := call[contract.PurgeSubjectResponse](ctx, s.nodes, contract.Admin_PurgeSubject_FullMethodName, request, upToID != 0)
	return response.GetFirstId(), err
}

// Delete deletes a subject with its messages and settings. It returns the ID that the next message would be assigned.
func (s Subjects) Delete(ctx context.Context, subject string) (int64, error) {
	request := &contract.DeleteSubjectRequest{Subject: subject}
	response, err := call[contract.DeleteSubjectResponse](ctx, s.nodes, contract.Admin_DeleteSubject_FullMethodName, request, atMostOnce)
	return response.GetNextId(), err
}
