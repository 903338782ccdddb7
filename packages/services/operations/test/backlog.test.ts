import { expect, it } from 'vitest'
import { awaitBacklogs } from '../src/backlog.ts'
import type { AdminClient } from '../src/index.ts'

const BACKLOG = { topic: 't', partition: 0, broker: 1, lag: 100 }

it.each([
  ['remains while the followers copy too slowly', { end: 100, written: 0, copied: 1 }, 1],
  ['ends on a busy partition whose lag stays the same', { end: 100, written: 10, copied: 10 }, 0],
  ['ends if the watermark reached the log end before it was read', { end: 0, written: 0, copied: 0 }, 0],
])('a backlog %s', async (_, { end, written, copied }, remaining) => {
  let polls = 0
  const replicas = () => [{ ...BACKLOG, moving: false, lag: end + polls * (written - copied) }]
  const admin = {
    partitionOffsets: () => Promise.resolve([polls * copied]),
    logDirs: { describe: () => Promise.resolve([{ replicas: replicas() }]) },
  }
  const client = { admin, sleep: () => Promise.resolve(void polls++) } as unknown as AdminClient
  expect(await awaitBacklogs(client, [BACKLOG])).toHaveLength(remaining)
})
