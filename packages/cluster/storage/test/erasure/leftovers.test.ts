import type { Uuid } from '@millrace/base'
import { readRecords, splitBatches } from '@millrace/records'
import { expect, test } from 'vitest'
import { openDirectory, TOPIC_ID } from '../log-fixture.ts'
import { SimWorld } from '../sim-world.ts'
import { eraserBelow, keyedBatch, settled } from './erasing.ts'

const [DELETED, EXISTING] = ['AAAAAAAAAAAAAAAAAAAAAg', 'AAAAAAAAAAAAAAAAAAAAAw']
const SEGMENT = '00000000000000000000.log'
const LONG = 'x'.repeat(230)

/** Returns the keys that a directory with `ada`, `grace` and `ada` keeps, after an erasure that ends at offset 2. */
async function keysAfterErasure(name: string, topicId: Uuid | null, topic = 'orders'): Promise<string> {
  const world = new SimWorld(1)
  const { directory } = openDirectory(world)
  const dir = `/data/${name}`
  world.awaitCall<void>((done) => world.disk.mkdir(dir, done))
  const write = (file: string, parts: Uint8Array[]) =>
    world.disk.openBlocking(`${dir}/${file}`, 'create').appendBlocking(parts)
  write(
    SEGMENT,
    ['ada', 'grace', 'ada'].map((key, at) => keyedBatch(key, at)),
  )
  if (topicId !== null) write('partition.metadata', [Buffer.from(`version: 0\ntopic_id: ${topicId}`)])
  const erased = { id: TOPIC_ID, name: topic, eraser: eraserBelow(2), exists: (id: Uuid) => id !== DELETED }
  await settled(
    world,
    directory.erasure.eraseLeftovers(erased, () => true),
  )
  const file = world.disk.openBlocking(`${dir}/${SEGMENT}`, 'read')
  const bytes = new Uint8Array(file.size)
  file.readBlocking(0, bytes)
  const records = splitBatches(bytes).flatMap((batch) => Array.from(readRecords(batch, 0)))
  return records.map(({ key }) => Buffer.from(key ?? []).toString()).join()
}

test.each([
  ['the topic', 'orders-0.1f-stray', TOPIC_ID, 'grace,ada'],
  ['the topic, named by an operator', 'orders-0-20261226', TOPIC_ID, 'grace,ada'],
  ['a deleted topic with that name', 'orders-7.1f-stray', DELETED, 'grace'],
  ['that name without an ID', 'orders-7.1f-stray', null, 'grace'],
  ['a later topic with that name', 'orders-0.1f-stray', EXISTING, 'ada,grace,ada'],
  ['a deleted topic with a similar name', 'orders-0-0.1f-stray', DELETED, 'ada,grace,ada'],
  ['a similar name without an ID', 'orders-0.eu-0.1f-stray', null, 'ada,grace,ada'],
])('in stray/, a copy of %s (%s, %s) keeps %s', async (_, name, topicId, kept) => {
  expect(await keysAfterErasure(`stray/${name}`, topicId)).toBe(kept)
})

test.each([
  ['backup-20261226', TOPIC_ID, 'orders'],
  ['orders-0', DELETED, 'orders'],
  ['stray/saved', TOPIC_ID, 'orders'],
  ['stray/orders-0.bak', null, 'orders'],
  [`stray/${LONG.slice(0, 216)}.${'f'.repeat(32)}-stray`, null, LONG],
])('an erasure waits for an operator to decide about %s', async (name, topicId, topic) => {
  await expect(keysAfterErasure(name, topicId, topic)).rejects.toThrow(`/data/${name}`)
})

test("another program's directory holds back no erasure", async () => {
  expect(await keysAfterErasure('orders-reports', null)).toBe('ada,grace,ada')
})
