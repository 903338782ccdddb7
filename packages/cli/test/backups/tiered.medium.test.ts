import { createTestCluster, type TestCluster } from '@millrace/testing'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { connectTo, type Ended, jsonLines, run } from '../command.ts'

/** Each value is large enough to fill a segment. */
const VALUES = ['a', 'b', 'c'].map((letter) => letter.repeat(600_000))
const PARTITIONS = [{ topic: 'events', partition: 0 }]

let cluster: TestCluster

const topic = (...args: string[]): Promise<Ended> => run(['topic', ...args, ...connectTo(cluster)])

beforeAll(async () => {
  cluster = await createTestCluster({ tieredStorage: true, http: true, secured: false })
  const configs = ['remote.storage.enable=true', 'segment.bytes=1MiB', 'local.retention.bytes=1']
  await topic('create', 'events', ...configs.flatMap((config) => ['--config', config]))
  for (const value of VALUES) await cluster.send('events', [{ value }])
})

afterAll(() => cluster?.close())

describe('a tiered topic', () => {
  it('has its old records only in the bucket, and reports the offsets of both tiers', async () => {
    const { admin } = cluster.client
    await expect.poll(() => admin.partitionOffsets(PARTITIONS, 'earliest-local')).toEqual([2])
    expect(await admin.partitionOffsets(PARTITIONS, 'earliest')).toEqual([0])
    expect(await admin.partitionOffsets(PARTITIONS, 'latest-tiered')).toEqual([1])
    expect(await admin.partitionOffsets(PARTITIONS, 'earliest-pending-upload')).toEqual([2])
    expect((await cluster.records('events')).map(({ value }) => VALUES.indexOf(value ?? ''))).toEqual([0, 1, 2])
  })

  it('is described with its local and remote size', async () => {
    expect((await topic('describe', 'events')).stdout).toMatch(/TO UPLOAD +WAITING\n *0 +2 +600 kB +1.2 MB +0 B +-\n$/)
    expect(jsonLines(await topic('describe', 'events', '--json'))).toMatchObject([
      { partitions: [{ earliest: 0, earliestLocal: 2, remote: { logBytes: expect.closeTo(1_800_000, -3) } }] },
    ])
  })

  it('has metrics', async () => {
    const metrics = await (await fetch(`${cluster.http[0]}/metrics`)).text()
    expect(metrics).toContain('millrace_tiered_remote_segments{topic="events"} 2\n')
    expect(metrics).toContain('millrace_tiered_oldest_pending_seconds{topic="events"} 0\n')
    expect(metrics).toContain('millrace_tiered_uploaded_segments_total 2\n')
  })

  it('keeps only its local records when tiered storage is disabled', async () => {
    const off = ['alter', '--yes', 'events', '--config', 'remote.storage.enable=false']
    expect((await topic(...off)).stderr).toContain('remote.log.delete.on.disable=true')
    expect((await topic(...off, '--config', 'remote.log.delete.on.disable=true')).code).toBe(0)
    await expect.poll(() => cluster.client.admin.partitionOffsets(PARTITIONS, 'earliest')).toEqual([2])
    expect((await topic('describe', 'events')).stdout).not.toContain('REMOTE')
  })
})
