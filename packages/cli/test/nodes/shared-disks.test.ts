import type { Client } from '@millrace/client'
import { expect, it } from 'vitest'
import { undrainedNodes } from '../../src/nodes/shared-disks.ts'

const DRAINED = { error: null, cordoned: true, replicas: [] }
const DIRECTORIES = [
  { ...DRAINED, broker: 1, path: './b', cordoned: false },
  { ...DRAINED, broker: 2, path: './b', cordoned: false },
  { ...DRAINED, broker: 1001, path: 'b/nodes/1001' },
  { ...DRAINED, broker: 1001, path: 'a/nodes/1001', replicas: [{}] },
  { ...DRAINED, broker: 2001, path: 'b/nodes/2001', replicas: [{}] },
  { ...DRAINED, broker: 3001, path: 'b/nodes/3001', error: new Error('offline') },
]
const BROKERS = [
  ...[1, 2, 1001, 2001, 3001].map((id) => ({ id, host: 'here', fenced: false })),
  { id: 4001, host: 'here', fenced: true },
  { id: 5001, host: 'elsewhere', fenced: true },
]

it.each([
  { broker: 1, path: './b', expected: [2001, 3001, 4001] },
  { broker: 1001, path: 'b/nodes/1001', expected: [1, 2001, 3001, 4001] },
  { broker: 2, path: './b', expected: [] },
])('the disk of $path of broker $broker is still used by $expected', async ({ expected, ...drained }) => {
  const describe = (ids: number[]) => Promise.resolve(DIRECTORIES.filter(({ broker }) => ids.includes(broker)))
  const admin = { describeCluster: () => Promise.resolve({ brokers: BROKERS }), logDirs: { describe } }
  expect(await undrainedNodes({ admin } as unknown as Client, drained)).toEqual(expected)
})
