// Applies a sequence of random cluster files, interrupting the runs before, during and after requests. The resulting
// state is read through the admin API and compared with what the generator expects.
import { Draw } from '@millrace/base'
import { AclAdmin, Admin, ConfigAdmin, QuotaAdmin, ScramAdmin } from '@millrace/client'
import { RegistryAdmin, schemaRegistry } from '@millrace/registry'
import { SeededRandom } from '@millrace/runtime'
import { createTestCluster, type TestCluster } from '@millrace/testing'
import { afterEach, expect, inject, it, vi } from 'vitest'
import { applyCluster, type ClusterPlan, exportCluster, loadClusterFile, planCluster } from '../../src/index.ts'
import { avro, MemoryWorker, temporaryFiles } from './fixtures.ts'

const FIRST = Number(process.env['MILLRACE_SEED'] ?? 1)
const SEEDS = Array.from({ length: inject('depth') }, (_, at) => FIRST + at)
const ROUNDS = 8
const NAMES = ['a', 'ab', '007', 'no']
const { write } = temporaryFiles()
afterEach(() => void vi.restoreAllMocks())

/** The cluster's state as a flat map, keyed by `KIND|NAME|FIELD`. */
type Facts = Map<string, string>
/** The test values for each setting, as pairs of the value in the file and the value that the cluster stores. */
type Choices = Readonly<Record<string, readonly (readonly [unknown, string])[]>>

const TOPIC: Choices = {
  'retention.ms': [
    ['1d', '86400000'],
    [86_400_000, '86400000'],
    [-1, '-1'],
  ],
  'cleanup.policy': [
    ['delete', 'delete'],
    ['delete, compact', 'compact,delete'],
    [['compact', 'delete'], 'compact,delete'],
  ],
}
const GROUP: Choices = {
  'share.renew.acknowledge.enable': [
    ['TRUE', 'true'],
    [false, 'false'],
  ],
}
const QUOTA: Choices = {
  producer_byte_rate: [
    ['1MB', '1000000'],
    [5_000, '5000'],
  ],
  request_percentage: [['12.50', '12.5']],
}
const CONNECTOR: Choices = {
  'tasks.max': [
    [1, '1'],
    ['2', '2'],
  ],
  pin: [[{ env: 'P' }, 'secret']],
}

async function readFacts(
  { client: { admin }, registry: url, connection }: TestCluster,
  worker: MemoryWorker,
): Promise<Facts> {
  const facts: Facts = new Map()
  const add = (resource: string, fields: object): void => {
    for (const [key, value] of Object.entries(fields)) facts.set(`${resource}|${key}`, String(value))
  }
  const addConfigs = async (type: 'topic' | 'group', name: string): Promise<void> => {
    for (const entry of (await admin.configs.describe([{ type, name }], { documentation: false })).flat())
      if (entry.source === type) add(`${type}s|${name}`, { [entry.name]: entry.value })
  }
  for (const { name, topicId, partitions } of await admin.listTopics()) {
    if (name.startsWith('_')) continue
    add(`topics|${name}`, {
      topicId,
      partitions: partitions.length,
      replicationFactor: [...new Set(partitions.map(({ replicas }) => replicas.length))],
    })
    await addConfigs('topic', name)
  }
  for (const name of NAMES) await addConfigs('group', name)
  for (const { permission, principal, operation, patternType, resourceName } of await admin.acls.list())
    add(
      `acls|${permission} ${principal} to ${operation} topic ${patternType === 'prefixed' ? 'prefixed ' : ''}${resourceName}`,
      { exists: true },
    )
  for (const { user, credentials } of await admin.scram.list())
    for (const { mechanism } of credentials) add(`users|${user}`, { [mechanism]: true })
  for (const { entity, quotas } of await admin.quotas.list()) add(`quotas|user ${entity.user}`, quotas)
  const registry = schemaRegistry({ url, connection }).admin
  for (const { subject, schema } of await registry.latestSchemas()) add(`schemas|${subject}`, { schema })
  for (const name of NAMES)
    if ((await registry.compatibility(name)) === 'FULL') add(`schemas|${name}`, { compatibility: 'FULL' })
  for (const [name, config] of worker.configs) add(`connectors|${name}`, config)
  return facts
}

function randomFile(draw: Draw, before: Facts, round: number): { document: object; expected: Facts } {
  const expected = new Map(before)
  const deletions: Record<string, unknown[]> = { topics: [], users: [], schemas: [], connectors: [], acls: [] }
  const set = <T extends object>(resource: string, fields: T): T => {
    for (const [key, value] of Object.entries(fields)) expected.set(`${resource}|${key}`, String(value))
    return fields
  }
  const settings = (resource: string, choices: Choices): object =>
    Object.fromEntries(
      draw.subset(Object.entries(choices), 60).map(([key, values]) => {
        const [spelling, stored] = draw.pick([...values, [null, null] as const])
        if (stored === null) expected.delete(`${resource}|${key}`)
        else set(resource, { [key]: stored })
        return [key, spelling]
      }),
    )
  const section = (kind: string, declare: (resource: string, name: string) => object): object =>
    Object.fromEntries(
      draw.subset(NAMES, 50).flatMap((name) => {
        const keys = [...before.keys()].filter((key) => key.startsWith(`${kind}|${name}|`))
        if (!(kind in deletions) || draw.chance(70)) return [[name, declare(`${kind}|${name}`, name)]]
        deletions[kind]?.push(name)
        // A soft-deleted subject keeps its compatibility level.
        for (const key of keys) if (!key.endsWith('|compatibility')) expected.delete(key)
        return []
      }),
    )
  const acls: object[] = []
  for (const user of draw.subset(NAMES, 60))
    for (const topic of draw.subset(['a', 'a*', '*'], 60)) {
      const permission = draw.pick(['allow', 'deny'])
      const key = `acls|${permission} User:${user} to read topic ${topic === 'a*' ? 'prefixed a' : topic}|exists`
      if (draw.chance(60)) expected.set(key, 'true')
      else expected.delete(key)
      const list = expected.has(key) ? acls : deletions['acls']
      list?.push({ user, topic, [permission]: ['read'] })
    }
  const document = {
    owns: draw.subset(['a', '*'], 30),
    acls,
    topics: section('topics', (resource) => ({
      ...set(resource, {
        partitions: Number(before.get(`${resource}|partitions`) ?? 1) + Number(draw.chance(30)),
        replicationFactor: draw.between(1, 3),
      }),
      configs: settings(resource, TOPIC),
    })),
    groups: section('groups', (resource) => ({ configs: settings(resource, GROUP) })),
    users: section('users', (resource) => ({
      password: { env: 'P' },
      mechanisms: Object.keys(
        set(resource, { 'SCRAM-SHA-512': true, ...(draw.chance(50) && { 'SCRAM-SHA-256': true }) }),
      ),
    })),
    quotas: draw.subset(NAMES, 40).map((user) => ({ user, limits: settings(`quotas|user ${user}`, QUOTA) })),
    schemas: section('schemas', (resource) =>
      set(resource, {
        schema: avro('R', { name: `f${round}`, type: 'int', default: 0 }),
        ...(draw.chance(30) && { compatibility: 'FULL' }),
      }),
    ),
    connectors: section('connectors', (resource, name) => ({
      config: { ...set(resource, { name, 'connector.class': 'x' }), ...settings(resource, CONNECTOR) },
    })),
    delete: deletions,
  }
  return { document, expected }
}

/** Makes mutating requests fail at random, after all, some or none of their items have been applied. */
function injectInterruptions(draw: Draw): void {
  const methods: readonly (readonly [object, ...string[]])[] = [
    [Admin.prototype, 'createTopics', 'deleteTopics', 'createPartitions', 'reassign'],
    [ConfigAdmin.prototype, 'alter'],
    [QuotaAdmin.prototype, 'alter'],
    [AclAdmin.prototype, 'create', 'delete'],
    [ScramAdmin.prototype, 'set', 'delete'],
    [RegistryAdmin.prototype, 'register', 'setCompatibility', 'deleteSubject'],
    [MemoryWorker.prototype, 'request'],
  ]
  for (const [owner, ...names] of methods)
    for (const name of names) {
      const prototype = owner as Record<string, (...args: unknown[]) => Promise<unknown>>
      const original = prototype[name]
      vi.spyOn(prototype, name).mockImplementation(async function (this: unknown, ...args) {
        if (/validate|expand=|plugins/.test(JSON.stringify(args)) || !draw.chance(12))
          return original?.apply(this, args)
        if (draw.chance(70))
          await original?.apply(
            this,
            args.map((arg) => (Array.isArray(arg) ? arg.slice(0, draw.between(1, arg.length)) : arg)),
          )
        throw new Error('interrupted')
      })
    }
}

function unplannedChanges(before: Facts, after: Facts, { changes }: ClusterPlan): readonly string[] {
  const isShown = (key: string): boolean =>
    changes.some(({ kind, name, action, fields }) =>
      action === 'update'
        ? fields.some((field) => key === `${kind}|${name}|${field.name}`)
        : key.startsWith(`${kind}|${name}|`) && !(action === 'create' ? before : after).has(key),
    )
  return [...before.keys(), ...after.keys()].filter((key) => before.get(key) !== after.get(key) && !isShown(key))
}

it.each(SEEDS)(
  'apply converges despite interruptions, and changes only what the plan showed (seed %i)',
  { timeout: 300_000 },
  async (seed) => {
    await using cluster = await createTestCluster({ nodes: 3, acls: [], registry: true })
    const draw = new Draw(new SeededRandom(`files ${seed}`))
    const worker = new MemoryWorker()
    const target = {
      connection: cluster.connection,
      registry: cluster.registry,
      connect: (request: { path: string }) => worker.request(request),
    }
    const settledFacts = async (): Promise<Facts> => {
      await expect.poll(() => cluster.client.admin.reassignments(), { timeout: 60_000 }).toEqual([])
      await expect
        .poll(() => new Set([1, 2, 3].map((id) => cluster.node(id).broker?.status().metadataIndex)).size, {
          timeout: 60_000,
        })
        .toBe(1)
      return readFacts(cluster, worker)
    }
    injectInterruptions(new Draw(new SeededRandom(`interruptions ${seed}`)))
    let interruptions = 0
    for (let round = 0; round < ROUNDS; round++) {
      const before = await settledFacts()
      const { document, expected } = randomFile(draw, before, round)
      const file = await loadClusterFile(write(document), { env: { P: 'secret' } })
      const plan = await planCluster(file, target)
      expect(await settledFacts()).toEqual(before)
      // Sometimes give up after one attempt, so that the next file is applied to a partially updated cluster.
      const attempts = draw.chance(20) ? 1 : Infinity
      let outcome = ''
      for (let attempt = 0; attempt < attempts && outcome !== 'done'; attempt++) {
        outcome = await applyCluster(file, { ...target, allow: ['data-loss', 'routing'] }).then(() => 'done', String)
        expect(outcome).toMatch(/^done$|interrupted/)
        interruptions += Number(outcome !== 'done')
        expect(unplannedChanges(before, await settledFacts(), plan)).toEqual([])
      }
      if (outcome !== 'done') continue
      const after = [...(await settledFacts())].filter(([key]) => before.has(key) || !key.endsWith('|topicId'))
      expect(Object.fromEntries(after)).toEqual(Object.fromEntries(expected))
      expect((await planCluster(file, target)).changes).toEqual([])
    }
    expect(interruptions).toBeGreaterThan(0)
    const { yaml } = await exportCluster({ ...target, prefixes: ['*'] })
    expect(await planCluster(write(yaml), target)).toMatchObject({ changes: [], extra: [] })
  },
)
