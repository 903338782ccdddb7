import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import * as present from '@millrace/client'
import { expect, it, onTestFinished } from 'vitest'
import { CLI } from '../../src/harness/cluster/node-program.ts'
import { FEW_INTERNAL_PARTITIONS, startCluster } from '../../src/harness/cluster/local-cluster.ts'
import {
  RELEASE_0_1,
  releasedCheckout,
  releasedProgram,
  releases,
  upgradeNode,
} from '../../src/harness/cluster/released-program.ts'

const WAIT = { timeout: 120_000, interval: 100 }

it.skipIf(!releases.includes(RELEASE_0_1))('schedules and retries of version 0.1 work after an upgrade', async () => {
  const cluster = await startCluster(1, FEW_INTERNAL_PARTITIONS, await releasedProgram(RELEASE_0_1))
  onTestFinished(() => cluster.close())
  const { bootstrap } = cluster
  const entry = join(await releasedCheckout(RELEASE_0_1), 'packages/sdk/client/src/index.ts')
  const released = (await import(pathToFileURL(entry).href)) as typeof present
  const command = async (...args: string[]): Promise<Record<string, string>[]> => {
    const line = [CLI, ...args, '--json', '-b', bootstrap.join()]
    const { stdout } = await promisify(execFile)(process.execPath, line)
    return stdout
      .trim()
      .split('\n')
      .map((text) => JSON.parse(text) as Record<string, string>)
  }
  const calls: string[] = []
  const work = async ({ createClient }: typeof present, expected: readonly string[]): Promise<void> => {
    await using client = createClient({ bootstrap })
    await using consumer = client.consumer({ group: 'mail_eu', topics: ['mail'], from: 'earliest' })
    void consumer.run({ retry: { delays: ['1d'] } }, ({ value }, { attempt }) => {
      if (calls.push(`${Buffer.from(value ?? []).toString()} ${attempt}`) === 1) throw new Error('down')
    })
    await expect.poll(() => calls.toSorted(), WAIT).toEqual(expected)
  }
  await using old = released.createClient({ bootstrap })
  await old.admin.createTopic({ name: 'mail', partitions: 1 })
  await old.producer().sendAll([
    { topic: 'mail', value: 'failing' },
    { topic: 'mail', value: 'next' },
    { topic: 'mail', value: 'scheduled', deliverAfter: '1d' },
  ])
  await work(released, ['failing 1', 'next 1'])

  await upgradeNode(cluster, 1)
  const schedules = await command('scheduled', 'list')
  expect(schedules).toMatchObject([
    { topic: '__retry.mail_eu', waiting: 1 },
    { topic: 'mail', waiting: 1 },
  ])
  for (const { topic = '' } of schedules)
    for (const { scheduleId = '' } of await command('scheduled', 'list', topic))
      await command('scheduled', 'release', '--yes', topic, scheduleId)
  await work(present, ['failing 1', 'failing 2', 'next 1', 'scheduled 1'])
})
