import { describe, expect, it } from 'vitest'
import { BUDGETS, divideMemory, heapBudget, LIMITS, limitMemory, type MemoryUsers } from '../../src/index.ts'

const MIB = 2 ** 20
const SHARED_PROGRAM_BYTES = 40e6
const NODE = { brokers: 1, logDirectories: 1, listeners: 1, controllers: 1, registries: 2, consoles: 1 }

/** Returns the sum of all current budgets. */
function allowedBytes({
  logDirectories,
  listeners,
  registries,
  consoles,
  tieredBrokers,
}: Required<MemoryUsers>): number {
  const { tailCacheBytes, indexCacheBytes, journalBacklogBytes, fetchBuffers, fetchPieceBytes } = LIMITS
  const ofConsole =
    BUDGETS.parallelQueries * (BUDGETS.queryMemoryBytes - SHARED_PROGRAM_BYTES) +
    2 * BUDGETS.keptResults * BUDGETS.resultBytes +
    2 * BUDGETS.parallelSearches * BUDGETS.readAheadBytes
  return (
    logDirectories * (tailCacheBytes + indexCacheBytes + journalBacklogBytes + BUDGETS.compactionKeyBytes) +
    listeners * (2 * BUDGETS.requestBytes + LIMITS.responseBudgetBytes + BUDGETS.decisionBytes) +
    registries * (BUDGETS.schemaCharacters + 16 * BUDGETS.parsedSchemaCharacters) +
    consoles * ofConsole +
    (fetchBuffers * fetchPieceBytes + 400 * LIMITS.fetchSessionPartitions) +
    tieredBrokers * (LIMITS.remoteChunkMemoryBytes + 3 * LIMITS.remoteIndexBytes) +
    LIMITS.shareCacheBytes +
    (BUDGETS.groupMemberBytes + BUDGETS.lateChangeBytes + LIMITS.raftTailBytes + LIMITS.metadataHistoryBytes)
  )
}

describe('the budgets of a process', () => {
  it('leave memory for the process itself, whatever runs in it', () => {
    for (const mib of [512, 700, 1024, 2048, 4096, 8192])
      for (const count of [1, 2, 5])
        for (const consoles of [0, 1]) {
          const users = { ...NODE, logDirectories: count, listeners: count, consoles, tieredBrokers: count % 2 }
          using _ = limitMemory(mib * MIB, users)
          expect(allowedBytes(users)).toBeLessThan((mib - 128) * MIB * 0.8)
        }
  })

  it('equal the defaults with ample memory, and after the limit is disposed', () => {
    const before = { ...BUDGETS, ...LIMITS }
    expect(before).toMatchObject({ requestBytes: 256 * MIB, parallelQueries: 4, queryMemoryBytes: 500e6 })
    limitMemory(512 * MIB, NODE)[Symbol.dispose]()
    expect({ ...BUDGETS, ...LIMITS }).toEqual(before)
    using _ = limitMemory(16_384 * MIB, NODE)
    expect({ ...BUDGETS, ...LIMITS }).toEqual(before)
  })

  it('let every component make progress with far too little memory', () => {
    using _ = limitMemory(MIB, NODE)
    expect(Object.values(BUDGETS).filter((value) => !(Number.isInteger(value) && value > 0))).toEqual([])
    // One search slot is always kept for other users, so a limit of 1 would not let a logged-in user search at all.
    expect(BUDGETS.parallelSearches).toBe(2)
  })

  it('give a node without a console more for its clients, and keep its caches whole in 2 GiB', () => {
    const [small, alone] = [NODE, { ...NODE, consoles: 0 }].map((users) => divideMemory(512 * MIB, users))
    expect(alone?.responses).toBeGreaterThan(small?.responses as number)
    expect(divideMemory(2048 * MIB, NODE).tailCache).toBe(LIMITS.tailCacheBytes)
  })

  it('let less garbage gather in a small heap', () => {
    expect([512, 2048].map((mib) => heapBudget(mib * MIB))).toEqual([
      { maxBytes: 256 * MIB, growingPercent: 51 },
      { maxBytes: 1024 * MIB, growingPercent: 200 },
    ])
  })
})
