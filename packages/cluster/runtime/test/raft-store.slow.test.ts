import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { LevelStoreFactory, MemoryLogger, MemoryRaftStores, SystemClock, SystemTimers } from '../src/index.ts'
import { raftStoreContract, untilReal } from './contract/index.ts'
import type { RaftStoreEnv } from './contract/index.ts'
import { holdTo, temporaryDirectory } from './contracts.ts'

async function levelEnv(): Promise<RaftStoreEnv> {
  const directory = temporaryDirectory()
  const stores = new LevelStoreFactory({ timers: new SystemTimers(new SystemClock()), log: new MemoryLogger() })
  return {
    stores,
    path: join(directory.path, 'raft'),
    corrupt: () => rmSync(join(directory.path, 'raft', 'quorum-state')),
    until: untilReal,
    end: async () => directory.remove(),
  }
}

async function memoryEnv(): Promise<RaftStoreEnv> {
  const stores = new MemoryRaftStores()
  return { stores, path: 'raft', corrupt: () => stores.damage('raft', 'spoilt'), until: untilReal, end: async () => {} }
}

holdTo('the raft store in LevelDB', raftStoreContract(levelEnv))
holdTo('the raft store in memory', raftStoreContract(memoryEnv))
