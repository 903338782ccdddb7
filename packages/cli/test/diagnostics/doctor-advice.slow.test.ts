// Each test runs the command that the doctor advises, on the cluster that it judged.
import type { CheckResult } from '@millrace/diagnostics'
import { createTestCluster, type TestCluster } from '@millrace/testing'
import { expect, test } from 'vitest'
import { connectTo, jsonLines, run, runConfirmed } from '../command.ts'

const SOON = { timeout: 60_000, interval: 500 }

async function finding(cluster: TestCluster, about: RegExp): Promise<CheckResult | undefined> {
  const results = jsonLines<CheckResult>(await run(['doctor', '--json', ...connectTo(cluster)]))
  return results.find(({ message }) => about.test(message))
}

/** Waits for a finding, runs its command, and returns that command. `SIZE` is the only placeholder. */
async function follow(cluster: TestCluster, about: RegExp): Promise<string> {
  let command = ''
  const advised = async (): Promise<string> =>
    (command = (await finding(cluster, about))?.fix?.match(/: millrace (.*)$/)?.[1] ?? '')
  await expect.poll(advised, SOON).not.toBe('')
  const { code, stderr } = await runConfirmed([...command.replace('SIZE', '100000').split(' '), ...connectTo(cluster)])
  expect(code, `${command}: ${stderr}`).toBe(0)
  return command
}

test('the advice works while a node is down', async () => {
  await using cluster = await createTestCluster({ nodes: 3 })
  await cluster.client.admin.createTopic({ name: 't', assignments: [[1]], configs: { 'min.insync.replicas': '3' } })
  await cluster.stop(3)
  expect(await follow(cluster, /only one replica/)).toContain('--replication-factor 2')
  expect(await follow(cluster, /does not respond. Of the/)).toBe('quorum remove-controller 3')
  await cluster.start(3)
  await expect.poll(async () => (await finding(cluster, /2 voters/))?.fix, SOON).toContain('without a vote')
  expect(await follow(cluster, /2 voters/)).toBe('quorum add-controller 3')
})

test('the removal of a voter that the quorum needs is refused with the advice of the doctor', async () => {
  await using cluster = await createTestCluster({ nodes: 3 })
  await cluster.stop(3)
  await expect.poll(() => finding(cluster, /Controller 3 is a voter, but does not respond/), SOON).toBeDefined()
  const { code, stderr } = await run(['quorum', 'remove-controller', '--yes', '2', ...connectTo(cluster)])
  expect(code).toBe(1)
  expect(stderr).toMatch(/too many do not respond: 3\.\n.*millrace quorum remove-controller 3/)
})

test('the advice works with a drained broker and a demoted broker', async () => {
  await using cluster = await createTestCluster({ nodes: 3 })
  const { admin } = cluster.client
  await admin.createTopic({ name: 't', assignments: [[1]], configs: { 'min.insync.replicas': '2' } })
  expect((await run(['cluster', 'drain', '3', ...connectTo(cluster)])).code).toBe(0)
  await admin.health.demote([2])
  expect(await follow(cluster, /only one replica/)).toContain('--replication-factor 2')
  expect(await follow(cluster, /as soon as one of its brokers is down/)).toContain('min.insync.replicas=1')
  expect(await follow(cluster, /is demoted by/)).toBe('cluster promote 2')
})

test('the advice for rejected writes lets them succeed', async () => {
  await using cluster = await createTestCluster({ nodes: 1, http: true })
  await cluster.client.admin.createTopic({ name: 't', partitions: 1, configs: { 'max.message.bytes': '70' } })
  const send = (): Promise<unknown> => cluster.client.producer().send({ topic: 't', value: 'x'.repeat(2_000) })
  await expect(send()).rejects.toThrow('max.message.bytes')
  await follow(cluster, /MESSAGE_TOO_LARGE/)
  await expect(send()).resolves.toBeDefined()
})
