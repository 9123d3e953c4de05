package raftbroker

import (
	"context"

	"raftbroker.org/raftbroker/contract"
)

type (
	// RetentionPolicy specifies which messages are retained in the subjects that match a pattern.
	RetentionPolicy = contract.RetentionPolicy
	// RetentionEffect describes what a policy would remove.
	RetentionEffect = contract.SetRetentionResponse
)

// Retention manages retention policies.
type Retention struct{ nodes *nodes }

// Retention returns the retention policy administration API.
func (c *Client) Retention() Retention { return Retention{c.nodes} }

// Set sets a pattern's policy, replacing any existing policy.
func (r Retention) Set(ctx context.Context, policy *RetentionPolicy) error {
	request := &contract.SetRetentionRequest{Policy: policy}
	_, err := call[RetentionEffect](ctx, r.nodes, contract.Admin_SetRetention_FullMethodName, request, repeatable)
	return err
}

// DryRun returns a report of what a policy would remove now, without applying it.
func (r Retention) DryRun(ctx context.Context, policy *RetentionPolicy) (*RetentionEffect, error) {
	request := &contract.SetRetentionRequest{Policy: policy, DryRun: true}
	return call[RetentionEffect](ctx, r.nodes, contract.Admin_SetRetention_FullMethodName, request, repeatable)
}

// List returns the policies. The first policy that matches a subject applies to it.
func (r Retention) List(ctx context.Context) ([]*RetentionPolicy, error) {
	request := &contract.ListRetentionRequest{}
	response, err := call[contract.ListRetentionResponse](ctx, r.nodes, contract.Admin_ListRetention_FullMethodName, request, repeatable)
	return response.GetPolicies(), err
}

// Delete deletes the policy for a pattern, or fails with RETENTION_NOT_FOUND.
func (r Retention) Delete(ctx context.Context, pattern string) error {
	request := &contract.DeleteRetentionRequest{Subjects: pattern}
	_, err := call[contract.DeleteRetentionResponse](ctx, r.nodes, contract.Admin_DeleteRetention_FullMethodName, request, atMostOnce)
	return err
}
