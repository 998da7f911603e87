package group

import "context"

// Register creates the group at Options.Start if it does not exist. From then
// on, retention keeps the records that the group has not consumed. [Group.Join]
// also registers the group; call Register if producers start before consumers.
func (g *Group) Register(ctx context.Context) error {
	numbers, err := g.src.numbers()
	if err != nil {
		return err
	}
	return g.register(ctx, numbers)
}
