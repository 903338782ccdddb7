import { describe, expect, it } from 'vitest'
import { AssignmentReconciler } from '../../../src/group/membership/assignment-reconciler.ts'

const FIRST = { topic: 'orders', partition: 0 }
const SECOND = { topic: 'orders', partition: 1 }

describe('an assignment', () => {
  it('is applied even if it arrives just as the previous one completes', async () => {
    let isNew = true
    const reconciler: AssignmentReconciler = new AssignmentReconciler({
      listener: {
        onPartitionsAssigned: async () => undefined,
        onPartitionsRevoked: async () => undefined,
        onPartitionsLost: () => undefined,
      },
      signal: new AbortController().signal,
      onRebalance: () => undefined,
      onStep: (step) => {
        // Simulate the OffsetFetch and heartbeat responses arriving in the same packet.
        if (step === 'reconciled' && isNew) queueMicrotask(() => reconciler.setTarget([FIRST, SECOND]))
        if (step === 'reconciled') isNew = false
      },
      fail: () => undefined,
    })
    reconciler.setTarget([FIRST])
    await expect.poll(() => reconciler.owned).toEqual([FIRST, SECOND])
  })
})
