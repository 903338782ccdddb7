import { randomBytes } from 'node:crypto'
import { createTestCluster, type TestCluster } from '@millrace/testing'
import { expect, it } from 'vitest'
import { connectTo, jsonLines, run, start } from '../command.ts'

const POLL = { timeout: 30_000 }

function canStopOn(login: Parameters<typeof connectTo>[0]) {
  return (...args: string[]) => run(['cluster', 'can-stop', ...args, ...connectTo(login)])
}

async function createTopic(cluster: TestCluster, name: string, replicas: number[]): Promise<void> {
  await cluster.client.admin.createTopic({ name, assignments: [replicas], configs: { 'min.insync.replicas': '2' } })
  await cluster.inSync()
}

it('names the quorum and the partitions that need a node while another is down, and waits for its return', async () => {
  await using cluster = await createTestCluster({ nodes: 3, racks: ['a', 'a', 'b'] })
  const canStop = canStopOn(cluster)
  await createTopic(cluster, 'orders', [1, 2, 3])
  expect(await canStop('--rack', 'b', '--wait')).toMatchObject({ code: 0, stdout: 'Yes, node 3 can stop.\n' })
  expect(await canStop('--rack', 'a')).toMatchObject({ code: 1, stdout: expect.stringContaining('nodes 1 and 2') })
  for (const args of [[], ['9'], ['x'], ['--rack', 'c']]) expect((await canStop(...args)).code).toBe(2)

  await cluster.stop(3)
  const refused = await canStop('1', '--json', '--allow-downtime')
  const shortfall = { needed: 2, remaining: [2], missing: [3] }
  expect([refused.code, ...jsonLines(refused)]).toMatchObject([
    1,
    {
      quorum: shortfall,
      partitions: expect.arrayContaining([{ topic: 'orders', partition: 0, effect: 'under-min-isr', ...shortfall }]),
    },
  ])
  expect((await canStop('3', '--wait')).code).toBe(0)
  expect((await canStop('1', '--wait', '--timeout', '1s')).code).toBe(1)

  const waiting = start(['cluster', 'can-stop', '1', '--wait', ...connectTo(cluster)])
  await waiting.stderr.until('Waiting until node 1 can stop')
  await cluster.start(3)
  expect((await waiting.ended).code).toBe(0)
})

it('does not wait for topics that have too few replicas, and accepts their outage on request', async () => {
  await using cluster = await createTestCluster({ nodes: 3 })
  const canStop = canStopOn(cluster)
  await createTopic(cluster, 'single', [1])
  await createTopic(cluster, 'pair', [1, 2])
  const { code, stdout } = await canStop('1', '--wait')
  expect(code).toBe(1)
  expect(stdout).toContain('would be offline, because no other node has a replica: single-0.')
  expect(stdout).toContain('would reject writes with acks=all, because 2 replicas must be in sync: pair-0.')
  expect((await canStop('1', '--wait', '--allow-downtime')).code).toBe(0)
  const restart = await run(['cluster', 'restart', '--command', 'exit {id}', ...connectTo(cluster)])
  expect(restart).toMatchObject({ code: 1, stdout: '', stderr: expect.stringContaining('single-0') })
})

it('does not count on a node that has just frozen', async () => {
  await using cluster = await createTestCluster({ nodes: 3 })
  await createTopic(cluster, 'orders', [1, 2, 3])
  const { leaderId } = await cluster.client.admin.quorum.describe()
  const frozen = leaderId === 3 ? 2 : 3
  cluster.pause(frozen)
  expect((await canStopOn(cluster)('1')).code).toBe(1)
  cluster.resume(frozen)
})

it('counts a demoted broker only while it replicates', async () => {
  await using cluster = await createTestCluster({ nodes: 3 })
  const { admin } = cluster.client
  const canStop = canStopOn(cluster)
  await createTopic(cluster, 'orders', [1, 2, 3])
  await admin.health.demote([3])
  await expect.poll(async () => (await admin.describeTopic('orders')).partitions[0]?.isr, POLL).toEqual([1, 2])
  for (const id of ['1', '3']) expect((await canStop(id, '--wait', '--timeout', '30s')).code).toBe(0)
  await cluster.stop(3)
  expect(await canStop('1')).toMatchObject({ code: 1, stdout: expect.stringContaining('orders-0') })
})

it('does not count a replica that is still being copied to a demoted broker', async () => {
  await using cluster = await createTestCluster({ nodes: 5 })
  const { admin } = cluster.client
  await createTopic(cluster, 'orders', [1, 2, 5])
  await admin.alterTopicConfigs('orders', { 'leader.replication.throttled.replicas': '*' })
  for (let at = 0; at < 30; at++) await cluster.send('orders', [{ value: randomBytes(150_000).toString('hex') }])
  await admin.configs.alter([{ type: 'broker', name: '1', changes: { 'leader.replication.throttled.rate': '1000' } }])
  await cluster.stop(5)
  await admin.reassign('orders', [{ partition: 0, replicas: [1, 2, 4] }])
  await admin.health.demote([4])
  expect(await canStopOn(cluster)('2')).toMatchObject({ code: 1, stdout: expect.stringContaining('orders-0') })
  expect(await admin.reassignments()).toMatchObject([{ adding: [4] }])
})

it('agrees with /readyz of the leader, the follower and the restarted demoted node', async () => {
  await using cluster = await createTestCluster({ nodes: 4, http: true })
  const { admin } = cluster.client
  const { leaderId } = await admin.quorum.describe()
  const [leader, follower, demoted] = [1, 2, 3, 4].filter((id) => id !== leaderId) as [number, number, number]
  const readyz = async (id: number) => (await fetch(`${cluster.http[id - 1]}/readyz`)).text()
  const objections = async (id: number) => [
    (await canStopOn(cluster)(String(id))).stdout.includes('orders-0'),
    (await readyz(id)).includes('too few in-sync replicas'),
  ]
  const expectObjections = async (objects: boolean) => {
    for (const id of [leader, follower]) await expect.poll(() => objections(id), POLL).toEqual([objects, objects])
  }
  await createTopic(cluster, 'orders', [leader, follower, demoted])
  await admin.health.demote([demoted])
  await expectObjections(false)

  cluster.cut(leader, demoted)
  await cluster.send('orders', [{ value: 'missing on the demoted broker' }])
  await expectObjections(true)
  await cluster.stop(demoted)
  await cluster.start(demoted)
  await expect.poll(() => readyz(demoted), POLL).toContain('catching-up')

  await cluster.heal()
  await expectObjections(false)
  await expect.poll(() => readyz(demoted), POLL).toContain('"ready": true')
})

it('refuses while ACLs hide a topic, without naming it', async () => {
  await using cluster = await createTestCluster({ nodes: 3, secured: true, users: { operator: 'secret' } })
  await createTopic(cluster, 'payroll', [1, 2, 3])
  const canStop = canStopOn(cluster.login('operator'))
  const grant = async (...rule: string[]) =>
    expect(await run(['acl', 'add', '--user', 'operator', ...rule, ...connectTo(cluster)])).toMatchObject({ code: 0 })
  await grant('--cluster', '--allow', 'describe')
  const hidden = { code: 1, stdout: expect.stringContaining('not authorized to describe') }
  await expect.poll(() => canStop('1'), POLL).toMatchObject(hidden)
  expect(JSON.stringify(await canStop('1', '--json'))).not.toContain('payroll')
  await grant('--topic', '*', '--allow', 'describe,describe-configs')
  await expect.poll(() => canStop('1'), POLL).toMatchObject({ code: 0 })

  const plan = () =>
    run(['cluster', 'restart', '--command', 'exit {id}', '--dry-run', ...connectTo(cluster.login('operator'))])
  expect((await plan()).code).toBe(1)
  await grant('--cluster', '--allow', 'alter-configs')
  await expect.poll(plan, POLL).toMatchObject({ code: 0 })
})
