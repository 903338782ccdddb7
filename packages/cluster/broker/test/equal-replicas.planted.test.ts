import { afterEach, expect, it } from 'vitest'
import { Follower } from '../../replication/src/follower.ts'
import { Compactor } from '../../storage/src/compaction/compactor.ts'
import { Journal } from '../../storage/src/journal/journal.ts'
import { LogRetention } from '../../storage/src/log/retention.ts'
import { plant, restore } from '../../storage/test/planting.ts'
import { TierAlignment } from '../src/replicas/tier-alignment.ts'
import { checkEqualReplicas } from './equal-replicas.ts'

afterEach(restore)

async function search(): Promise<void> {
  for (let seed = 1; seed <= 20; seed++) await checkEqualReplicas(seed)
}

it.each([
  ['the values of broker', () => plant(Follower, 'mayMissKeys', () => () => false)],
  ['deleted records are served', () => plant(TierAlignment, 'check', () => () => 'aligned')],
  ['has replaced values', () => plant(Compactor, 'rollOverdue', () => () => [])],
  ['stores a deleted value', () => plant(Journal, 'eraseSoon', () => () => undefined)],
  ['keeps a segment', () => plant(LogRetention, 'tryRoll', () => () => false)],
])('the random test reports "%s" if a method does nothing', async (symptom, plantBug) => {
  plantBug()
  await expect(search()).rejects.toThrow(symptom)
})
