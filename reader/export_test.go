package reader

// WithSkipLarge returns o with the effect of [ViewOptions.SkipLarge].
func (o Options) WithSkipLarge(skip func(Damage) error) Options {
	o.skipLarge = skip
	return o
}
