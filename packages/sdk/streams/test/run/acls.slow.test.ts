import { aclsFor, createClient, json, type NewAcl } from '@millrace/client'
import { readStopMark } from '@millrace/client/internal'
import { type App, count, type RunOptions, streams, sum, type Worker } from '@millrace/streams'
import type { TestCluster } from '@millrace/testing'
import { afterAll, afterEach, beforeAll, expect, it, vi } from 'vitest'
import { ExactlyOnce } from '../../src/run/commit/outputs.ts'
import { applicationOf, LOG } from './application.ts'
import { quickenHeartbeats } from './heartbeats.ts'
import { startCluster, startWorker, stateFolder } from './workers.ts'

const LONG_WAIT = { timeout: 60_000 }

let cluster: TestCluster
beforeAll(async () => void (cluster = await startCluster({ acls: [], timeoutMs: 60_000 })))
afterAll(() => cluster.close())
afterEach(() => void vi.restoreAllMocks())

/**
 * Builds an application that uses every kind of topic. Its input and output topics do not start with the application's
 * name, so the prefix ACL for internal topics does not cover them.
 */
function revenue(name: string, orders = `orders.${name}`): App {
  const app = streams(name, { idle: '1h' })
  app
    .stream(orders, { value: json<{ customer: string; amount: number }>() })
    .keyBy(({ customer }) => customer)
    .join('located', app.table(`cities.${name}`, { value: json<string>() }), {}, ({ amount }, city) => ({
      amount,
      city,
    }))
    .join(
      'converted',
      app.globalTable(`rates.${name}`, { value: json<number>() }),
      { key: ({ city }) => city },
      ({ amount }, rate) => amount * rate,
    )
    .aggregate('totals', { n: count(), total: sum((amount) => amount) })
    .to(`totals.${name}`)
  return app
}

const optionsOf = (name: string): Pick<RunOptions, 'onError'> => ({ onError: { deadLetter: `failed.${name}` } })
const rowOf = (name: string): NewAcl[] => aclsFor({ ...applicationOf(revenue(name), optionsOf(name)), user: name })

/**
 * An application under test, with its topics and its user. Its workers run without the `log` option, so they report
 * problems as process warnings.
 */
class Deployment implements AsyncDisposable {
  worker: Worker | null = null
  /** The warnings of the process, and the errors of `run` and `finished`. */
  private readonly reports: string[] = []
  readonly name: string
  private readonly options: RunOptions
  rounds = 0

  private constructor(name: string, options: RunOptions) {
    this.name = name
    this.options = options
    vi.spyOn(process, 'emitWarning').mockImplementation((message) => void this.reports.push(String(message)))
  }

  static async create(name: string, options: Partial<RunOptions> = {}): Promise<Deployment> {
    const topics = ['orders', 'cities', 'rates', 'totals', 'failed'].map((topic) => ({ name: `${topic}.${name}` }))
    await cluster.client.admin.createTopics(topics)
    await cluster.send(`cities.${name}`, [{ key: 'ada', value: '"london"', timestamp: 0 }])
    await cluster.send(`rates.${name}`, [{ key: 'london', value: '2' }])
    const { connection } = await cluster.addApplication(applicationOf(revenue(name), optionsOf(name)))
    const timing = { sessionTimeout: '30s', commitInterval: '20ms' } as const
    return new Deployment(name, {
      ...connection,
      ...optionsOf(name),
      ...timing,
      stateDir: await stateFolder(),
      ...options,
    })
  }

  get denials(): string[] {
    return this.reports.filter((report) => report.includes('not authorized'))
  }

  /** Replaces the worker, as a supervisor would. */
  async restart(app = revenue(this.name)): Promise<void> {
    await this.worker?.close()
    await this.worker?.finished.catch(() => undefined)
    this.reports.length = 0
    const report = ({ message }: Error): null => (this.reports.push(message), null)
    this.worker = await app.run(this.options).then(quickenHeartbeats, report)
    this.worker?.finished.catch(report)
  }

  /** Sends an order and a poison record. */
  async sendRound(): Promise<void> {
    this.rounds++
    await cluster.send(`orders.${this.name}`, [{ value: '{"customer":"ada","amount":5}' }, { value: '{' }])
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.worker?.close()
  }
}

async function expectExactResults({ name, rounds }: Deployment): Promise<void> {
  const totals = await cluster.records(`totals.${name}`, { count: rounds, value: json() })
  expect(totals.map(({ value }) => value)).toEqual(
    Array.from({ length: rounds }, (_, at) => ({ n: at + 1, total: 10 * (at + 1) })),
  )
  expect(await cluster.records(`failed.${name}`, { count: rounds })).toHaveLength(rounds)
}

async function expectDenial(
  deployment: Deployment,
  { resourceType, resourceName, patternType, operation }: NewAcl,
): Promise<void> {
  const resource = `--${resourceType} ${resourceName}${patternType === 'prefixed' ? '\\S+' : ''}`
  const command = `User:${deployment.name} .*millrace acl add --user ${deployment.name} ${resource} --allow ${operation}( |$)`
  await expect.poll(() => deployment.denials, LONG_WAIT).toContainEqual(expect.stringMatching(command))
}

const revoke = (...acls: NewAcl[]): Promise<unknown> => cluster.client.admin.acls.delete(acls)
const grant = (...acls: NewAcl[]): Promise<unknown> => cluster.client.admin.acls.create(acls)

it.each(rowOf('app').map((acl, at) => ({ ...acl, at })))(
  'names the missing $operation on the $resourceType $resourceName, at the start and in mid-run, and loses nothing',
  async ({ at }) => {
    const name = `app${at}`
    const acl = rowOf(name)[at] as NewAcl
    await using deployment = await Deployment.create(name)
    await revoke(acl)
    await deployment.sendRound()
    await deployment.restart()
    await expectDenial(deployment, acl)
    await grant(acl)
    await deployment.restart()
    await expectExactResults(deployment)
    expect(deployment.denials).toEqual([])

    await revoke(acl)
    // Restart the tasks to exercise these ACLs: tasks read settings at startup, and purge on their first commit.
    const isPeriodic = acl.operation === 'describe-configs' || acl.operation === 'delete'
    if (isPeriodic) deployment.worker?.['runners'].forEach((runner) => void runner.restart())
    await deployment.sendRound()
    const isOnlyForStart = acl.operation === 'create' || (isPeriodic && /^(cities|rates)/.test(acl.resourceName))
    if (!isOnlyForStart) {
      await expectDenial(deployment, acl)
      await grant(acl)
      await deployment.restart()
    }
    await expectExactResults(deployment)
  },
)

it('does not rewind an input whose ACL returns while the worker leaves its stop mark', async () => {
  await using deployment = await Deployment.create('back')
  await deployment.restart()
  await deployment.sendRound()
  await expectExactResults(deployment)
  const acl = rowOf('back').find((own) => own.operation === 'read' && own.resourceName === 'orders.back') as NewAcl
  const commit = Reflect.get(ExactlyOnce.prototype, 'commit')
  vi.spyOn(ExactlyOnce.prototype, 'commit').mockImplementation(async function (this: ExactlyOnce, given) {
    if (given.offsets.some(({ metadata = '' }) => readStopMark(metadata) !== null)) await grant(acl)
    return commit.call(this, given)
  })
  await revoke(acl)
  await deployment.sendRound()
  await deployment.worker?.finished.catch(() => undefined)
  await grant(acl)
  const offsets = await cluster.client.admin.groups.offsets('back')
  expect(offsets.find(({ topic }) => topic === 'orders.back')?.offset).toBe(2)
  await deployment.restart()
  await expectExactResults(deployment)
})

it('needs no prefix if each internal topic has its ACLs, and no transactional ID without transactions', async () => {
  await using deployment = await Deployment.create('narrow', { guarantee: 'atLeastOnce' })
  const prefixed = rowOf('narrow').filter(({ patternType }) => patternType === 'prefixed')
  await revoke(...prefixed)
  const { internalTopics } = revenue('narrow').describe('json')
  for (const resourceName of [
    ...internalTopics.map(({ name }) => name),
    'narrow-topology',
    'narrow-topology-offsets',
  ]) {
    const needed = prefixed.filter(
      ({ resourceType, operation }) =>
        resourceType === 'topic' && (operation !== 'delete' || resourceName.endsWith('-repartition')),
    )
    await grant(...needed.map((acl): NewAcl => ({ ...acl, resourceName, patternType: 'literal' })))
  }
  await deployment.sendRound()
  await deployment.restart()
  await expectExactResults(deployment)
  expect(deployment.denials).toEqual([])
})

it('does not mistake an unauthorized topology or offsets for missing ones', async () => {
  await using deployment = await Deployment.create('hidden')
  await deployment.sendRound()
  await deployment.restart()
  await expectExactResults(deployment)
  const { connection } = cluster.login('hidden')
  const topic = { resourceType: 'topic', principal: 'User:hidden' } as const
  const deny: NewAcl = { ...topic, resourceName: 'hidden-topology', operation: 'all', permission: 'deny' }
  await grant(deny)
  await expect(revenue('hidden').check(connection)).rejects.toThrow('--topic hidden-topology')
  await revoke(deny)

  // Deploy a version that reads a different topic, and revoke the user's access to the old topic.
  await cluster.client.admin.createTopic({ name: 'sales.hidden' })
  const next = revenue('hidden', 'sales.hidden')
  await cluster.addApplication(applicationOf(next))
  await revoke({ ...topic, resourceName: 'orders.hidden', operation: 'read' })
  await deployment.restart(next)
  await expectDenial(deployment, { ...topic, resourceName: 'orders.hidden', operation: 'describe' })
  expect(await revenue('hidden').check(cluster.connection)).toMatchObject({ outcome: 'go-on', storedVersion: 1 })
})

it('does not write to the changelog of an application whose topology it may not see', async () => {
  await cluster.client.admin.createTopics([{ name: 'sales' }, { name: 'counts' }])
  await cluster.send('sales', [{ key: 'ada', value: '1' }])
  const start = async (name: string, step: string): Promise<Worker> => {
    const app = streams(name)
    app.stream('sales').aggregate(step, { n: count() }).to('counts')
    return startWorker(cluster, app, { stateDir: await stateFolder() })
  }
  await using _ = await start('shop', 'eu-totals')
  await cluster.records('counts', { count: 1 })
  await expect(start('shop-eu', 'totals')).rejects.toThrow(
    /shop-eu-totals-changelog has records.*--topic shop-topology --allow read/,
  )
  await using other = await start('shop-eu', 'sums')
  expect(await Promise.race([other.finished, cluster.records('counts', { count: 2 })])).toHaveLength(2)

  await cluster.client.admin.createTopic({ name: 'shop-us-totals-changelog' })
  await cluster.send('shop-us-totals-changelog', [{ key: 'ada', value: '[7]' }])
  await expect(start('shop-us', 'totals')).rejects.toThrow('shop-us-totals-changelog has records')
  await cluster.client.admin.deleteTopic('shop-us-totals-changelog')
  await using __ = await start('shop-us', 'totals')
  expect((await cluster.records('counts', { count: 3 })).at(-1)?.value).toBe('{"n":1}')
})

it('does not start on a changelog that would lose state, if it may not correct its settings', async () => {
  await using deployment = await Deployment.create('made')
  await cluster.client.admin.createTopic({ name: 'made-totals-changelog' })
  await deployment.restart()
  expect(deployment.worker).toBeNull()
  expect(deployment.denials).toEqual([expect.stringContaining('--topic made-totals-changelog --allow alter-configs')])
})

it('does not skip a record because a call of its step is denied', async () => {
  await cluster.client.admin.createTopics([{ name: 'mails' }, { name: 'audit' }, { name: 'sent' }])
  await cluster.send('mails', [{ value: 'hello' }])
  const { connection } = await cluster.addApplication({
    kind: 'streams',
    user: 'mailer',
    name: 'mailer',
    topics: ['mails'],
    outputs: ['sent'],
  })
  await using client = createClient(connection)
  const audit = client.producer()
  const app = streams('mailer')
  app
    .stream('mails')
    .mapAsync(async (value) => (await audit.send({ topic: 'audit', value })).offset)
    .to('sent', json())
  const options = { client, stateDir: await stateFolder(), onError: 'skip', log: LOG } as const
  await expect(app.run(options).then(({ finished }) => finished)).rejects.toThrow('--topic audit --allow write')
  await grant({ resourceType: 'topic', resourceName: 'audit', principal: 'User:mailer', operation: 'write' })
  await using _ = await app.run(options)
  expect(await cluster.records('sent', { count: 1 })).toMatchObject([{ value: '0' }])
})
