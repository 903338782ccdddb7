import { aclsFor, type NewAcl } from '@millrace/client'
import { schemaRegistry } from '@millrace/registry'
import type { TestApplication, TestCluster } from '@millrace/testing'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import type { Logger, Properties, SinkConnector } from '../src/index.ts'
import { readWorkerConfig } from '../src/settings/worker-config.ts'
import { startWorker, type Worker } from '../src/worker/worker.ts'
import { LOG } from './logs.ts'
import { Numbers } from './numbers.ts'
import { ask, startCluster, statesOf, workerProperties } from './workers.ts'

let cluster: TestCluster
beforeAll(async () => {
  cluster = await startCluster({ nodes: 1, acls: [], registry: true })
})
afterAll(() => cluster.close())

type Acl = Required<NewAcl>
type Application = TestApplication & { readonly user: string }

const SETUPS = ['one user', 'one user, at least once', 'a user for each connector'] as const
type Setup = (typeof SETUPS)[number]

/** Returns the applications that need ACLs in a setup. The first is the worker. */
function applications(setup: Setup, id: string): readonly Application[] {
  const [group, outputs] = [`workers${id}`, [`out${id}`]]
  const sink = { name: `sink${id}`, topics: [`in${id}`], deadLetterTopic: `dead${id}` }
  const worker = { kind: 'connector', user: `worker${id}`, group } as const
  if (setup !== 'a user for each connector') return [{ ...worker, ...sink, outputs }]
  return [
    worker,
    { kind: 'source-connector', user: `source${id}`, name: `source${id}`, outputs, group },
    { kind: 'sink-connector', user: `sink${id}`, ...sink },
  ]
}

/** A worker with a source and a sink. Both connectors use the registry and tolerate all errors. */
class Pipeline implements AsyncDisposable {
  readonly acls: readonly Acl[]
  /** The warnings and errors of the worker. */
  readonly said: string[] = []
  readonly stored = new Set<unknown>()
  private readonly setup: Setup
  private readonly id: string
  private readonly numbers: Numbers
  private worker: Worker | null = null

  constructor(setup: Setup, id: string) {
    this.setup = setup
    this.id = id
    this.acls = applications(setup, id).flatMap(aclsFor)
    this.numbers = new Numbers(`out${id}`)
  }

  async prepare(): Promise<void> {
    for (const application of applications(this.setup, this.id)) await cluster.addApplication(application)
    await cluster.client.admin.createTopic({ name: `in${this.id}`, partitions: 1 })
  }

  /**
   * Starts the worker and connectors if they are not running yet, as a supervisor would. Resolves with whether all of
   * them started.
   */
  async start(sinkSettings: Properties = { topics: `in${this.id}` }): Promise<boolean> {
    const { id } = this
    this.worker ??= await this.startWorker().catch((error: Error) => (this.said.push(error.message), null))
    if (this.worker === null) return false
    const common = {
      'errors.log.enable': 'true',
      'errors.tolerance': 'all',
      'errors.retry.timeout': '-1',
      'value.converter': 'AvroConverter',
    }
    const source = { ...common, 'connector.class': 'numbers', ...this.override('producer', `source${id}`) }
    const sink = {
      ...common,
      ...sinkSettings,
      ...this.override('consumer', `sink${id}`),
      'connector.class': 'collector',
      'errors.deadletterqueue.topic.name': `dead${id}`,
      'errors.deadletterqueue.topic.replication.factor': '1',
    }
    for (const [name, config] of Object.entries({ source, sink }))
      if ((await ask(this.worker, 'PUT', `/connectors/${name}${id}/config`, config)).status >= 300) return false
    return true
  }

  /** Feeds one more number to each connector, and a poison record to the sink. */
  async feed(subjectTopic = `in${this.id}`): Promise<void> {
    const value = String(++this.numbers.available)
    const { admin } = schemaRegistry({ url: cluster.registry, connection: cluster.connection })
    // Give each subject a distinct schema. A user may read a schema through any subject that contains it, so a shared
    // schema would hide a missing ACL.
    const schema = JSON.stringify({ type: 'string', 'connect.doc': subjectTopic })
    const header = Buffer.alloc(6)
    header.writeInt32BE(await admin.register(`${subjectTopic}-value`, { schema }), 1)
    header[5] = 2 * value.length
    await using producer = cluster.client.producer()
    const values = [Buffer.concat([header, Buffer.from(value)]), `poison ${value}`]
    await producer.sendAll(values.map((payload) => ({ topic: `in${this.id}`, value: payload })))
  }

  async expectComplete(): Promise<void> {
    const all = Array.from({ length: this.numbers.available }, (_, at) => String(at + 1))
    const read = async (topic: string, skippedBytes: number): Promise<Set<string>> => {
      const records = await cluster.records(topic, { timeoutMs: 1_000 }).catch(() => [])
      return new Set(records.map(({ value }) => String(value).slice(skippedBytes)))
    }
    await poll(() => this.stored).toEqual(new Set(all))
    await poll(() => read(`out${this.id}`, 6)).toEqual(new Set(all))
    await poll(() => read(`dead${this.id}`, 0)).toEqual(new Set(all.map((number) => `poison ${number}`)))
    for (const name of ['source', 'sink'])
      await poll(() => statesOf(this.worker as Worker, name + this.id)).toEqual(['RUNNING', 'RUNNING'])
  }

  async statuses(): Promise<string> {
    return JSON.stringify((await ask(this.worker as Worker, 'GET', '/connectors?expand=status')).body)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.worker?.stop()
  }

  private override(role: string, user: string): Properties {
    if (this.setup !== 'a user for each connector') return {}
    return { [`${role}.override.sasl.jaas.config`]: cluster.login(user).clientProperties['sasl.jaas.config'] as string }
  }

  private startWorker(): Promise<Worker> {
    const { config } = readWorkerConfig({
      ...cluster.login(`worker${this.id}`).clientProperties,
      ...workerProperties(cluster.bootstrap, {
        'group.id': `workers${this.id}`,
        'offset.storage.partitions': '1',
        'status.storage.partitions': '1',
        // Use a short session timeout. A member that loses access to its group cannot even leave the group, so its
        // successor must wait for the old session to expire.
        'session.timeout.ms': '10000',
        'metadata.max.age.ms': '1000',
        'schema.registry.url': cluster.registry,
        'exactly.once.source.support': this.setup === 'one user, at least once' ? 'disabled' : 'enabled',
      }),
    })
    const collector: SinkConnector = {
      kind: 'sink',
      name: 'collector',
      version: '1',
      config: {},
      createTask: () => ({ put: async (records) => records.forEach(({ value }) => this.stored.add(value.value)) }),
    }
    return startWorker({ config, log: this.logger(), connectors: [this.numbers.connector, collector] })
  }

  private logger(): Logger {
    const say: Logger['warn'] = (fields, event) => {
      LOG.warn({ pipeline: this.id, ...fields }, event)
      this.said.push(Object.values(fields).map(String).join(' '))
    }
    const log: Logger = { debug: () => undefined, info: () => undefined, warn: say, error: say, child: () => log }
    return log
  }
}

/** A replacement for `expect.poll`, which does not work across concurrent tests. */
function poll<T>(read: () => T | Promise<T>) {
  const until = (check: (value: T) => void) =>
    vi.waitFor(async () => check(await read()), { interval: 500, timeout: 120_000 })
  return {
    toEqual: (expected: unknown) => until((value) => expect(value).toEqual(expected)),
    toMatch: (expected: RegExp | string) => until((value) => expect(value).toMatch(expected)),
  }
}

/** Matches the suggested command for granting an ACL. For a prefixed ACL, the command names a specific resource. */
function command({ principal, resourceType, resourceName, patternType, operation }: Acl): RegExp {
  const name = patternType === 'prefixed' ? `${resourceName}\\S+` : resourceName
  return new RegExp(`millrace acl add --user ${principal.slice(5)} --${resourceType} ${name} --allow ${operation}(?!-)`)
}

/**
 * Deletes an ACL and waits until the deletion takes effect. `addApplication` serves only as a barrier: it waits for the
 * node to apply ACL changes.
 */
async function revoke(acl: Acl): Promise<void> {
  await cluster.client.admin.acls.delete([acl])
  await cluster.addApplication({ kind: 'producer', user: 'barrier', topics: ['barrier'] })
}

/**
 * The ACLs to revoke, one per test. Every ACL of the first setup is tested. The other setups skip the ACLs whose tests
 * would only repeat those of the first.
 */
const CASES = SETUPS.flatMap((setup) =>
  applications(setup, '')
    .flatMap(aclsFor)
    .map((acl, index) => ({ setup, index, ...acl })),
).filter(({ setup, principal, resourceType, resourceName, operation }) => {
  // Only a database source reads and reconfigures its output.
  if (resourceName === 'out' && ['read', 'describe-configs', 'alter-configs'].includes(operation)) return false
  if (setup === 'one user, at least once')
    return operation === 'write' && resourceType === 'topic' && resourceName !== 'dead'
  return setup === 'one user' || principal !== 'User:worker'
})

describe.concurrent('a missing ACL is reported with the command to grant it, and no record is skipped', () => {
  it.for(CASES.map((testCase, at) => ({ ...testCase, id: `${at}x` })))(
    '$setup: $principal, $operation on the $resourceType $resourceName',
    async ({ setup, index, id }) => {
      await using pipeline = new Pipeline(setup, id)
      const acl = pipeline.acls[index] as Acl
      await pipeline.prepare()
      await revoke(acl)
      await pipeline.feed()
      let isStarted = false
      const start = async (): Promise<boolean> => (isStarted ||= await pipeline.start())
      await poll(() => start().then(() => pipeline.said.join('\n'))).toMatch(command(acl))
      await cluster.client.admin.acls.create([acl])
      await poll(start).toEqual(true)
      await pipeline.expectComplete()
      // These ACLs are needed only before the first record, so revoking them later has no effect.
      if (acl.operation === 'create' || acl.operation === 'describe-configs') return

      await revoke(acl)
      await pipeline.feed()
      await poll(() => pipeline.statuses()).toMatch(command(acl))
      await pipeline.feed()
      await cluster.client.admin.acls.create([acl])
      await pipeline.expectComplete()
      expect(await pipeline.statuses()).not.toContain('millrace acl add')
    },
  )

  it('a schema that the registry denies', async () => {
    await using pipeline = new Pipeline('one user', 'Schema')
    await pipeline.prepare()
    await pipeline.feed('foreign')
    expect(await pipeline.start()).toBe(true)
    await poll(() => pipeline.statuses()).toMatch('millrace acl add --user workerSchema --topic')
    await cluster.addApplication({ kind: 'consumer', user: 'workerSchema', topics: ['foreign'] })
    await pipeline.expectComplete()
  })

  it('a topic that is hidden from topics.regex', async () => {
    await using pipeline = new Pipeline('one user', 'Regex')
    const acl = pipeline.acls.find(({ resourceName }) => resourceName === 'inRegex') as Acl
    await pipeline.prepare()
    await revoke(acl)
    await pipeline.feed()
    expect(await pipeline.start({ 'topics.regex': 'inReg.*' })).toBe(true)
    await poll(() => pipeline.statuses()).toMatch('matches no topic that User:workerRegex may describe')
    await cluster.client.admin.acls.create([acl])
    await pipeline.expectComplete()

    await revoke(acl)
    await pipeline.feed()
    await poll(() => pipeline.statuses()).toMatch(command(acl))
    expect(pipeline.said.join('\n')).toMatch(command(acl))
    await cluster.client.admin.acls.create([acl])
    await pipeline.expectComplete()
  })
})
