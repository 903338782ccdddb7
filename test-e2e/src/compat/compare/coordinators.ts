import { setTimeout as sleep } from 'node:timers/promises'
import { FindCoordinatorApi } from '@millrace/protocol'
import { Wire } from '../../harness/cluster/clients/wire.ts'

const READY_MS = 60_000

/**
 * Waits until the group and transaction coordinators are available. The first FindCoordinator request triggers the
 * creation of their internal topics.
 */
export async function coordinatorsReady(port: number): Promise<void> {
  const wire = await Wire.open(port)
  const deadline = Date.now() + READY_MS
  try {
    for (const keyType of [0, 1])
      for (;;) {
        const { coordinators } = await wire.ask(FindCoordinatorApi, 4, { key: '', keyType, coordinatorKeys: ['any'] })
        if (coordinators[0]?.errorCode === 0) break
        if (Date.now() > deadline)
          throw new Error(`no coordinator at port ${port}: error ${coordinators[0]?.errorCode}`)
        await sleep(50)
      }
  } finally {
    wire.close()
  }
}
