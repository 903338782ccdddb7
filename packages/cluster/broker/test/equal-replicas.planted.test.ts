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
  { owner: Follower, method: 'lacksKeys', result: false, symptom: 'the values of broker' },
  { owner: TierAlignment, method: 'check', result: 'aligned', symptom: 'deleted records are served' },
  { owner: Compactor, method: 'rollOverdue', result: [], symptom: 'has replaced values' },
  { owner: Journal, method: 'eraseSoon', result: undefined, symptom: 'stores a deleted value' },
  { owner: LogRetention, method: 'rolled', result: false, symptom: 'keeps a segment' },
])('the random test finds that $method does nothing', async ({ owner, method, result, symptom }) => {
  plant(owner, method, () => () => result)
  await expect(search()).rejects.toThrow(symptom)
})
