import { ErrorCode } from '@millrace/base'
import { setBaseOffset } from '@millrace/records'
import { expect, test } from 'vitest'
import { batch, Copied, copying } from './copying.ts'

const MEGABYTE = batch(0, { text: 'x'.repeat(1024 * 1024) })
const REPLICATION_MS = 20

/** Copies batches of a megabyte, each of which takes 10 ms to read and 20 ms to reach the followers. */
function busy(backlog: number) {
  const local = new Copied()
  const source = { latest: backlog, isDown: false }
  const bytesAt = (offset: number): Uint8Array => {
    const bytes = Buffer.from(MEGABYTE)
    setBaseOffset(bytes, 0, offset)
    return bytes
  }
  const answer = ({ offset }: { readonly offset: number }) =>
    source.isDown ? new Error('no connection') : offset < source.latest ? { bytes: bytesAt(offset) } : {}
  const run = copying(local, answer, source)
  run.speed.answerMs = 10
  local.replicated = 0
  local.append = (batches) => {
    local.batches.push(...batches.map((bytes) => Uint8Array.from(bytes.subarray(0, 61))))
    const { endOffset } = local
    void run.time.sleep(REPLICATION_MS).then(() => (local.replicated = endOffset))
    return ErrorCode.NONE
  }
  return { ...run, local, source }
}

test("mirroring uses a sixth of a node's time while it has clients, and all of it otherwise", async () => {
  const { local, time, speed } = busy(1_000)
  speed.hasClients = true
  await time.pass(2_000)
  expect(local.endOffset).toBeGreaterThanOrEqual(12)
  expect(local.endOffset * REPLICATION_MS).toBeLessThanOrEqual(2_000 / 6)
  speed.hasClients = false
  await time.pass(600)
  expect(local.endOffset).toBeGreaterThan(55)
})

test('a throttled copy catches up with a source that gets more than its share', async () => {
  const { local, source, time, speed } = busy(8)
  speed.hasClients = true
  for (let round = 0; round < 80; round++) {
    source.latest++
    await time.pass(40)
  }
  expect(local.endOffset).toBeGreaterThanOrEqual(source.latest - 1)
})

test('a mirror catches up even if the pauses of other partitions give it a turn only every six seconds', async () => {
  const { local, source, time, speed, backlogThrottle } = busy(4)
  speed.hasClients = true
  // Simulate waiting behind five other partitions with slow followers, each of which takes 1.2 seconds per round.
  let turn: Promise<void> | null = null
  backlogThrottle.wait = () => turn
  backlogThrottle.wrote = () => void (turn = time.sleep(6_000).then(() => void (turn = null)))
  for (let second = 0; second < 60; second++) {
    source.latest++
    await time.pass(1_000)
  }
  expect(local.endOffset).toBeGreaterThanOrEqual(source.latest - 1)
})

test('what the source has received during an outage is throttled', async () => {
  const { local, source, time, speed } = busy(0)
  speed.hasClients = true
  await time.pass(100)
  source.isDown = true
  await time.pass(10_000)
  Object.assign(source, { isDown: false, latest: 1_000 })
  await time.pass(6_000)
  expect(local.endOffset).toBeGreaterThan(0)
  expect(local.endOffset * REPLICATION_MS).toBeLessThanOrEqual(6_000 / 6)
})
