import { ErrorCode } from '@millrace/base'
import { expect, test } from 'vitest'
import { Harness } from '../harness.ts'

const { NONE, POLICY_VIOLATION } = ErrorCode
const COMPACT = { 'cleanup.policy': 'compact' }

function withProtected(settings: Record<string, string>): Harness {
  const cluster = new Harness().start(1)
  cluster.ask({ kind: 'locateTier', brokerId: 1, location: 's3://a' })
  cluster.topic('ledger', [[1]], { 'delete.protection': 'true', ...settings })
  return cluster
}

test('tiered storage can be disabled only by lifting the protection', () => {
  const cluster = withProtected({ 'remote.storage.enable': 'true', 'remote.log.delete.on.disable': 'true' })
  for (const value of ['false', null])
    expect(cluster.configure('topic', 'ledger', { 'remote.storage.enable': value })).toMatchObject([
      { error: POLICY_VIOLATION },
    ])
  const lifted = { 'remote.storage.enable': 'false', 'delete.protection': 'false' }
  expect(cluster.configure('topic', 'ledger', lifted)).toMatchObject([{ error: NONE }])
})

test.each([
  ['topic', 'ledger', { 'retention.ms': '1' }, {}],
  ['topic', 'ledger', { 'retention.ms': null }, { 'retention.ms': '-1' }],
  ['topic', 'ledger', { 'retention.bytes': '0' }, {}],
  ['topic', 'ledger', COMPACT, {}],
  ['topic', 'ledger', { 'cleanup.policy': 'compact,delete' }, COMPACT],
  ['topic', 'ledger', { 'min.compaction.lag.ms': '0' }, { ...COMPACT, 'min.compaction.lag.ms': '9' }],
  ['broker', '', { 'log.retention.ms': '1' }, {}],
  ['broker', '', { 'log.cleanup.policy': 'compact' }, {}],
  ['broker', '1', { 'log.retention.bytes': '1' }, {}],
] as const)('changing %s "%s" with %j is refused', (kind, name, changes, settings) => {
  expect(withProtected(settings).configure(kind, name, changes)).toMatchObject([{ error: POLICY_VIOLATION }])
})

test.each([
  ['topic', 'ledger', { 'retention.ms': '-1' }, {}],
  ['topic', 'ledger', { 'retention.ms': '1' }, COMPACT],
  ['broker', '', { 'log.retention.ms': '1' }, { 'retention.ms': '5000' }],
] as const)('changing %s "%s" with %j is allowed if it removes nothing', (kind, name, changes, settings) => {
  expect(withProtected(settings).configure(kind, name, changes)).toMatchObject([{ error: NONE }])
})
