package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"example.com/jlq/audit"
	"example.com/jlq/internal/base/human"
	"example.com/jlq/internal/mirrorfile"
	"example.com/jlq/internal/storage/settings"
	"example.com/jlq/internal/storage/store"
	"example.com/jlq/partition"
)

// provableLimits are the retention limits that a signed policy can have.
const provableLimits = partition.SettingMaxAge | partition.SettingMaxRecords

// signPolicy signs the retention limits that the command is about to store. It comes first, so
// that a wrong key or a running writer changes nothing.
func (c *configCommand) signPolicy(ctx context.Context, loc store.Location, opts partition.Options, intervalGiven bool) (err error) {
	path := loc.Given()
	opts.SigningKey, err = c.key.load(c.app)
	if err != nil {
		return err
	}
	var config partition.Config
	if !c.reset {
		if config, _, err = partition.ReadConfig(path, nil); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	if err := c.settings.overlay(&config); err != nil {
		return err
	}
	limits := settings.Values(config)
	if other := limits.Among(partition.RetentionLimits &^ provableLimits); other != 0 {
		return &usageError{fmt.Errorf("config: %v cannot be signed, because a checkpoint states neither sizes nor segments", other),
			fmt.Sprintf("%s; remove a stored limit with --unset %v", unprovableAdvice(loc, limits, other), other)}
	}
	if !opts.NoCreate && !exists(path) {
		if err := audit.Init(ctx, path, &opts); err != nil {
			return err
		}
	}
	opts.Mode = 0 // it is only for a new log
	var newAge bool
	err = audit.SignPolicy(ctx, path, &opts, func(p *audit.Policy) error {
		// Anyone who can write the log can edit the stored limits, so only flags change the policy.
		signed := settings.Values{MaxAge: p.MaxAge, MaxRecords: p.MaxRecords}
		for _, s := range []partition.Setting{partition.SettingMaxAge, partition.SettingMaxRecords} {
			if c.settings.given&s == 0 && !c.reset && limits.Get(s) != signed.Get(s) {
				return &usageError{fmt.Errorf("config: the stored %v is %s, but the signed one is %s", s, settingText(limits, s), settingText(signed, s)),
					fmt.Sprintf("give the limit to sign with --%v, or remove it with --unset %[1]v", s)}
			}
		}
		newAge = p.MaxAge == 0 && limits.MaxAge > 0
		p.MaxAge, p.MaxRecords = limits.MaxAge, limits.MaxRecords
		if intervalGiven || c.reset {
			p.SignInterval = c.signInterval
		}
		return nil
	})
	if err == nil && newAge {
		c.report("%s: existing records have no signed age, so max-age counts from now for them; 'jlq trim --signing-key' drops them earlier", path)
	}
	return auditError(loc, err)
}

// refuseUnsigned rejects a retention limit whose drops would make the audit log at loc fail its verification. A signed
// policy bounds every stored limit, and a copy cannot be signed, so both take any. A limit that is stored already can be
// kept or raised.
func (c *configCommand) refuseUnsigned(loc store.Location) error {
	if !c.settings.values.Has(partition.RetentionLimits) || !lacksPolicy(loc) || mirrorfile.MayBeCopy(loc) {
		return nil
	}
	stored, _, err := partition.ReadConfig(loc.Given(), nil)
	if err != nil && !c.reset {
		return err
	}
	unsigned := c.settings.values.Stricter(partition.RetentionLimits, settings.Values(stored))
	if unsigned == 0 {
		return nil
	}
	hint := "add --signing-key to sign it"
	if other := unsigned &^ provableLimits; other != 0 {
		hint = unprovableAdvice(loc, c.settings.values, other)
	}
	return &usageError{fmt.Errorf("config: %s is an audit log, and would fail 'jlq verify' after a drop by an unsigned %v", loc.Given(), unsigned), hint}
}

// unprovableAdvice says how to keep the audit log at loc within the limits that mask selects, which no policy can have.
func unprovableAdvice(loc store.Location, limits settings.Values, mask settings.Mask) string {
	var flags []string
	for s := range mirrorfile.Each(limits, mask) {
		flags = append(flags, fmt.Sprintf("--%v %s", s, limits.Text(s)))
	}
	return fmt.Sprintf("run 'jlq trim %s --signing-key FILE --execute %s' regularly, which signs each drop, or store --max-age or --keep-records with --signing-key",
		strings.Join(flags, " "), human.ShellPath(loc.Given()))
}

// lacksPolicy reports whether the log at loc is known to be an audit log without a signed policy.
func lacksPolicy(loc store.Location) bool {
	if audited, err := audit.Enabled(loc.Given()); err != nil || !audited {
		return false
	}
	policy, err := audit.ReadPolicy(loc.Given())
	return err == nil && policy == nil
}

// signedPolicy returns the policy of the log at loc, or nil, and whether it is known to be an
// audit log. A damaged one must not hide the stored settings, so an error is only reported.
func (c *configCommand) signedPolicy(loc store.Location) (policy *audit.Policy, audited bool) {
	if !loc.Can(store.Verification) {
		return nil, false
	}
	audited, err := isAuditLog(loc)
	if audited {
		policy, err = audit.ReadPolicy(loc.Given())
	}
	if err != nil {
		c.report("%s: cannot read the signed policy: %v", loc.Given(), err)
	}
	return policy, audited && err == nil
}

// reportPolicy describes the policy of an audit log, and how the stored limits differ from it.
func (c *configCommand) reportPolicy(loc store.Location, policy *audit.Policy, stored settings.Values) {
	path := loc.Given()
	if policy == nil {
		if !stored.Has(partition.RetentionLimits) {
			return
		}
		remedy := "store them with --signing-key"
		if mirrorfile.MayBeCopy(loc) {
			remedy = authorizeCopy
		}
		c.report("%s: the retention limits are not signed, so their first drop fails 'jlq verify'; %s", path, remedy)
		return
	}
	signed := settings.Values{MaxAge: policy.MaxAge, MaxRecords: policy.MaxRecords}
	parts := []string{"max-age " + settingText(signed, partition.SettingMaxAge), "keep-records " + settingText(signed, partition.SettingMaxRecords)}
	if policy.SignInterval > 0 {
		parts = append(parts, "sign-interval "+human.Age(policy.SignInterval))
	}
	c.report("%s: signed policy: %s", path, strings.Join(parts, ", "))
	if stored.Has(partition.RetentionLimits) && signed.With(partition.RetentionLimits, stored) != signed {
		c.report("%s: the stored limits differ from the signed policy; retention drops only what both allow", path)
	}
}

func settingText(values settings.Values, s partition.Setting) string {
	if !values.Has(s) {
		return "not set"
	}
	return values.Text(s)
}
