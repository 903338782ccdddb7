import { expect, it } from 'vitest'
import { nodeSettings } from '../../src/node-settings.ts'
import { plainValue } from '../../src/setting-units.ts'

it.each([
  ['retention.ms', '3d', '259200000'],
  ['retention.ms', '1 day 12 hours', '129600000'],
  ['retention.ms', 'PT1H', '3600000'],
  ['log.retention.hours', '3d', '72'],
  ['retention.bytes', '10GB', '10000000000'],
  ['segment.bytes', '64 MiB', '67108864'],
  ['retention.ms', '-1', '-1'],
  ['retention.ms', 'forever', 'forever'],
  ['cleanup.policy', '3d', '3d'],
])('%s=%s is %s', (key, text, value) => expect(plainValue(key, text)).toBe(value))

it('a value that the setting cannot have is refused', () =>
  expect(() => plainValue('log.retention.hours', '90m')).toThrow('is not a whole number of hours'))

it('settings of a node can have units in flags', () => {
  const { settings } = nodeSettings({ override: ['log.retention.ms=3d'] })
  expect(settings.get('log.retention.ms')).toMatchObject({ value: '259200000' })
})
