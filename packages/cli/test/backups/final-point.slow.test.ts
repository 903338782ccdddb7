import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { TestCluster } from '@millrace/testing'
import { Kafka, logLevel } from 'kafkajs'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { connectTo, run } from '../command.ts'
import { RARE_POINTS, Site, valuesOf } from '../restore-site.ts'

const topics = { orders: { partitions: 1 }, scratch: { configs: { 'backup.enable': 'false' } } }
const start = (properties = {}) => new Site().cluster({ topics, properties: { ...RARE_POINTS, ...properties } })
const watchPoints = (cluster: TestCluster) =>
  vi.spyOn(cluster.node(1).broker?.backups ?? expect.unreachable(), 'takePoint')

function applyDeletion(topic: string): string[] {
  const path = join(new Site().directory, 'cluster.yaml')
  writeFileSync(path, `delete:\n  topics: [${topic}]\n`)
  return ['apply', path, '--allow', 'data-loss']
}

describe.each([
  ['topic delete', (topic: string) => ['topic', 'delete', '--yes', topic]],
  ['apply', applyDeletion],
])('%s in a script', (_, command) => {
  const remove = (cluster: TestCluster, topic: string) => run([...command(topic), '--yes', ...connectTo(cluster)])

  it('takes a final restore point', async () => {
    const cluster = await start()
    await cluster.send('orders', [{ value: 'last' }])
    expect(await remove(cluster, 'orders')).toMatchObject({ code: 0 })
    expect(await cluster.client.admin.undeleteTopic('orders')).toMatchObject({ isComplete: true })
    expect(await valuesOf(cluster, 'orders')).toEqual(['last'])
  })

  it('keeps the topic if that fails, unless its backup is waived', async () => {
    const cluster = await start()
    watchPoints(cluster).mockRejectedValue(new Error('the bucket is down'))
    expect(await remove(cluster, 'orders')).toMatchObject({ code: 1, stderr: expect.stringContaining('--skip-backup') })
    expect(await remove(cluster, 'scratch')).toMatchObject({ code: 0 })
    expect(await run([...command('orders'), '--skip-backup', '--yes', ...connectTo(cluster)])).toMatchObject({
      code: 0,
    })
    expect(await cluster.client.admin.listTopics()).toEqual([])
  })
})

describe('a DeleteTopics request', () => {
  it('takes a final restore point of the topics that backups cover', async () => {
    const cluster = await start()
    const { admin } = cluster.client
    await cluster.send('orders', [{ value: 'last' }])
    await admin.deleteTopics(['orders', 'scratch'])
    expect(await admin.listTopics()).toEqual([])
    expect(await admin.undeleteTopic('orders')).toMatchObject({ isComplete: true })
    expect(await valuesOf(cluster, 'orders')).toEqual(['last'])
  })

  it('keeps only the topic whose restore point fails, and leaves it writable', async () => {
    const cluster = await start()
    const { admin } = cluster.client
    watchPoints(cluster).mockRejectedValue(new Error('the bucket is down'))
    await expect(admin.deleteTopic('orders')).rejects.toThrow(/the bucket is down.*--skip-backup/)
    await admin.deleteTopic('scratch')
    await expect(admin.deleteTopic('missing')).rejects.toMatchObject({ codeName: 'UNKNOWN_TOPIC_OR_PARTITION' })
    await cluster.send('orders', [{ value: 'later' }])
    await admin.deleteTopic('orders', { skipBackup: true })
    expect(await admin.listTopics()).toEqual([])
  })
})

it('a producer re-creates a deleted topic only if it cannot be undeleted', async () => {
  const cluster = await start({ 'auto.create.topics.enable': 'true' })
  const { admin } = cluster.client
  const kafka = new Kafka({ brokers: [...cluster.bootstrap], logLevel: logLevel.NOTHING, retry: { retries: 3 } })
  const producer = kafka.producer()
  await producer.connect()
  onTestFinished(() => producer.disconnect())
  const send = (topic: string) => producer.send({ topic, messages: [{ value: 'new' }] })
  await admin.deleteTopics(['orders', 'scratch'])
  await send('scratch')
  await expect(send('orders')).rejects.toThrow('does not host this topic')
  expect((await admin.listTopics()).map(({ name }) => name)).toEqual(['scratch'])
  await cluster.advance('25h')
  await send('orders')
})
