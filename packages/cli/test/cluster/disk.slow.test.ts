import { createTestCluster, type TestCluster } from '@millrace/testing'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { connectTo, type Ended, jsonLines, run } from '../command.ts'

let cluster: TestCluster

const disk = (...args: string[]): Promise<Ended> => run(['disk', ...args, ...connectTo(cluster)])

/** How many partitions of the topic each disk has. */
async function spread(): Promise<number[]> {
  const disks = await cluster.client.admin.logDirs.describe()
  return disks.map(({ replicas }) => replicas.filter(({ topic, moving }) => topic === 't' && !moving).length)
}

beforeEach(async () => {
  cluster = await createTestCluster({ nodes: 1, properties: { 'log.dirs': '/a,/b', 'cordoned.log.dirs': '/b' } })
  await cluster.client.admin.createTopic({ name: 't', partitions: 4 })
  await cluster.send(
    't',
    [0, 1, 2, 3].map((partition) => ({ partition, value: 'x'.repeat(50_000) })),
  )
})

afterEach(() => cluster.close())

it('says why a move or a drain is impossible', async () => {
  expect((await disk('list')).stdout).toMatch(/\/b +cordoned +0 /)
  expect((await disk('move', '1', 't-0', '--to', '/b')).stderr).toContain('/b of broker 1 is cordoned')
  expect((await disk('move', '1', 't-9', '--to', '/a')).stderr).toContain('has no replica of t-9')
  expect((await disk('drain', '1', '/a')).stderr).toContain('no other log directory')
  expect((await disk('cordon', '1', '/c')).stderr).toContain('It has /a, /b.')
  expect((await disk('list', '7')).stderr).toContain('Broker 7 is not running')
})

it('moves a replica and drains a disk', async () => {
  await disk('uncordon', '1', '/b')
  expect((await disk('move', '1', 't-0', '--to', '/b')).stdout).toBe('t-0 is in /b of broker 1.\n')
  expect((await disk('drain', '1', '/a', '--dry-run')).stdout).toMatch(/t-1 +\/b/)
  expect(await spread()).toEqual([3, 1])
  expect(jsonLines(await disk('drain', '1', '/a', '--json')).at(-1)).toMatchObject({ event: 'drained', path: '/a' })
  expect(jsonLines(await disk('list', '--json'))[0]).toMatchObject({ state: 'cordoned', replicas: 0 })
  expect(await spread()).toEqual([0, 4])
})

it('fails a move that somebody else cancels', async () => {
  await disk('uncordon', '1', '/b')
  await disk('throttle', '1', '100')
  const moving = disk('move', '1', 't-0', '--to', '/b')
  await expect.poll(async () => (await disk('list', '--replicas')).stdout, { timeout: 20_000 }).toMatch(/t-0 +arriving/)
  expect((await disk('drain', '1', '/a', '--cancel')).stdout).toContain('1 move cancelled')
  expect(await moving).toMatchObject({ code: 1, stderr: expect.stringContaining('did not reach the target') })
})

it('the balancer fills a disk that was uncordoned', async () => {
  await disk('uncordon', '1', '/b')
  const changes = {
    'auto.balance.enable': 'true',
    'auto.balance.delay.ms': '0',
    'auto.balance.disk.min.gap.bytes': '1000',
  }
  await cluster.client.admin.configs.alter([{ type: 'broker', name: '', changes }])
  await expect.poll(spread, { timeout: 20_000 }).toEqual([2, 2])
})

it('fails a drain whose disk is uncordoned meanwhile', async () => {
  await disk('uncordon', '1', '/b')
  await disk('throttle', '1', '100')
  const draining = disk('drain', '1', '/a')
  await expect.poll(async () => (await disk('list', '--replicas')).stdout, { timeout: 20_000 }).toMatch(/t-0 +arriving/)
  await disk('uncordon', '1', '/a')
  await disk('throttle', '1', 'off')
  expect(await draining).toMatchObject({ code: 1, stderr: expect.stringContaining('has uncordoned it') })
})
