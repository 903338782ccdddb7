import { ErrorCode } from '@millrace/base'
import { expect, it } from 'vitest'
import { SETTINGS } from '../cluster.ts'
import { VirtualCluster } from '../virtual-cluster.ts'
import { producerIn } from './virtual-producer.ts'

it.each([6, 8])('transactions complete and producers start while each commit takes %i seconds', async (seconds) => {
  const settings = { ...SETTINGS, heartbeatMs: 2000, sessionTimeoutMs: 9000 }
  const cluster = new VirtualCluster('slow coordinator', 2, new Map(), settings)
  const producer = await producerIn(cluster, 2)
  const slowJournal = { affects: (path: string) => /journal-\d/.test(path), extraUs: seconds * 1_000_000 }
  cluster.hardware(1).storage.setPersistentFault(slowJournal)
  expect([await producer.write(2), await producer.commit()]).toEqual([ErrorCode.NONE, ErrorCode.NONE])
  await cluster.pass(20_000)
  expect(producer.view()).toMatchObject({ state: 'CompleteCommit' })
  expect((await producer.init()).error).toBe(ErrorCode.NONE)
})
