// Preloaded into each soak test node with `node --expose-gc --import`. Shrinks the node's caches, and reports the
// node's memory use to the parent process.
import { setImmediate as nextTurn } from 'node:timers/promises'
import { getHeapSpaceStatistics, writeHeapSnapshot } from 'node:v8'
import { overrideLimits } from '../../../../packages/core/base/src/memory/limits.ts'

export interface ProbeRequest {
  /** The file for a heap snapshot, if one is wanted. */
  readonly snapshot?: string
}

/** Bytes in use after a garbage collection. */
export interface Memory {
  readonly heap: number
  readonly external: number
}

const KIB = 1024

// Shrink the caches, because a cache that is still filling would look like a leak.
overrideLimits({
  tailCacheBytes: 1024 * KIB,
  raftTailBytes: 64 * KIB,
  metadataHistoryBytes: 128 * KIB,
  raftStoreBufferBytes: 64 * KIB,
  trafficClients: 40,
  trafficClientTopics: 40,
  trafficRejections: 10,
  journalCheckpointUs: 10_000_000,
  producerExpiryIntervalUs: 2_000_000,
})

/** The heap spaces to ignore, because compiled code keeps growing while V8 optimizes functions. */
const CODE_SPACES = /code|trusted/

async function measure({ snapshot }: ProbeRequest): Promise<Memory> {
  // Collect twice, because an unreachable buffer's memory may be freed only by the second collection.
  globalThis.gc?.()
  await nextTurn()
  globalThis.gc?.({ type: 'minor' })
  const spaces = getHeapSpaceStatistics().filter(({ space_name: name }) => !CODE_SPACES.test(name))
  const heap = spaces.reduce((sum, space) => sum + space.space_used_size, 0)
  const { external } = process.memoryUsage()
  if (snapshot !== undefined) writeHeapSnapshot(snapshot)
  return { heap, external }
}

process.on('message', (question: ProbeRequest) => void measure(question).then((memory) => process.send?.({ memory })))
