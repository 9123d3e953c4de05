package raftbroker

import (
	"context"

	"raftbroker.org/raftbroker/contract"
)

type (
	// GroupSettings has the subjects of a group, its lease and its retries. A nil field has its default.
	GroupSettings = contract.GroupSettings
	// GroupStart is where a new group starts in its subjects.
	GroupStart = contract.GroupStart
	// GroupDescription has the settings and the backlog of a group.
	GroupDescription = contract.GroupDescription
)

// Groups administers groups. A group that does not exist gives the reason GROUP_NOT_FOUND.
type Groups struct{ nodes *nodes }

// Groups returns the administration of groups.
func (c *Client) Groups() Groups { return Groups{c.nodes} }

// Create creates a group; with a nil start, at the earliest messages of its subjects. It fails with GROUP_EXISTS only if the group
// exists with other settings.
func (g Groups) Create(ctx context.Context, group string, settings *GroupSettings, start *GroupStart) (*GroupDescription, error) {
	request := &contract.CreateGroupRequest{Name: group, Settings: settings, Start: start}
	return call[GroupDescription](ctx, g.nodes, contract.Admin_CreateGroup_FullMethodName, request, repeatable)
}

// Describe describes a group, and counts its backlog.
func (g Groups) Describe(ctx context.Context, group string) (*GroupDescription, error) {
	request := &contract.DescribeGroupRequest{Name: group}
	return call[GroupDescription](ctx, g.nodes, contract.Admin_DescribeGroup_FullMethodName, request, repeatable)
}

// Delete deletes a group with its dead letters, and ends its workers. The subjects keep their messages.
func (g Groups) Delete(ctx context.Context, group string) error {
	request := &contract.DeleteGroupRequest{Name: group}
	_, err := call[contract.DeleteGroupResponse](ctx, g.nodes, contract.Admin_DeleteGroup_FullMethodName, request, atMostOnce)
	return err
}
