import { describe, expect, it } from 'vitest'
import { AssignmentReconciler } from '../../../src/group/membership/assignment-reconciler.ts'

const FIRST = { topic: 'orders', partition: 0 }
const SECOND = { topic: 'orders', partition: 1 }

describe('an assignment', () => {
  it('counts also when it arrives at the moment at which the one before is done', async () => {
    let isNew = true
    const reconciler: AssignmentReconciler = new AssignmentReconciler({
      reading: { start: async () => undefined, stop: async () => undefined, drop: () => undefined },
      signal: new AbortController().signal,
      onRebalance: () => undefined,
      changed: (isSettled) => {
        // As when the answers to OffsetFetch and to a heartbeat come in one packet.
        if (isSettled && isNew) queueMicrotask(() => reconciler.assign([FIRST, SECOND]))
        if (isSettled) isNew = false
      },
      fail: () => undefined,
    })
    reconciler.assign([FIRST])
    await expect.poll(() => reconciler.owned).toEqual([FIRST, SECOND])
  })
})
