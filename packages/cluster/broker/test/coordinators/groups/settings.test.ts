import { expect, it } from 'vitest'
import { groupsConfig } from '../../../src/coordinators/groups/settings.ts'

it('a minimal session timeout above the maximum leaves one valid value', () => {
  const file = new Map([['group.min.session.timeout.ms', '1900000']])
  const config = groupsConfig(
    { file, nodeId: 1, image: { configs: () => new Map() } },
    { isAvailable: () => false, change: () => {} },
  )
  expect(config).toMatchObject({ minSessionTimeoutMs: 1_900_000, maxSessionTimeoutMs: 1_900_000 })
})
