import { describe, expect, test } from 'vitest'
import { diskContract, raftStoreContract } from '@millrace/runtime/contract'
import type { System } from '@millrace/runtime'
import type { ContractCase, DiskEnv, RaftStoreEnv } from '@millrace/runtime/contract'
import { Bench, SYSTEM_NAMES } from './fixture.ts'

function holdTo(what: string, cases: readonly ContractCase[]): void {
  describe(`The contract of ${what}`, () => {
    test.for(cases)('$name', async ({ run }) => {
      await expect(run()).resolves.toBeUndefined()
    })
  })
}

async function diskEnv(system: System['name']): Promise<DiskEnv> {
  const bench = new Bench('disk', { system })
  const until = async (condition: () => boolean, what: string): Promise<void> => bench.until(condition, what)
  return { disk: bench.disk, root: '', until, end: async () => {} }
}

async function raftEnv(): Promise<RaftStoreEnv> {
  const bench = new Bench('raft')
  const until = async (condition: () => boolean, what: string): Promise<void> => bench.until(condition, what)
  const corrupt = (): void => {
    while (bench.storage.damage('bit-rot') === null);
  }
  return { stores: bench.storage.raftStores(bench.incarnation), path: '/raft', corrupt, until, end: async () => {} }
}

for (const system of SYSTEM_NAMES)
  holdTo(
    `the simulated disk of ${system}`,
    diskContract(() => diskEnv(system)),
  )
holdTo('the simulated Raft store', raftStoreContract(raftEnv))
