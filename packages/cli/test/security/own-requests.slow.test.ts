// Checks the requests that Kafka does not have against their table in the manual.
import { readFileSync } from 'node:fs'
import { type Admin, createClient } from '@millrace/client'
import {
  AlterDemotionApi,
  type Api,
  BackUpClusterApi,
  DebugNodeApi,
  DescribeBrokerHealthApi,
  DescribeDemotedLagApi,
  DescribeErasuresApi,
  EraseRecordsApi,
  PruneStateApi,
  DescribeIntegrityApi,
  VerifyReplicasApi,
  RestoreClusterApi,
} from '@millrace/protocol'
import type { TestCluster, TestClusterOptions } from '@millrace/testing'
import { expect, it, vi } from 'vitest'
import { TIERED_API_TABLE } from '../../../cluster/kafka-api/src/api-table.ts'
import { RESTORE } from '../../../sdk/client/src/admin/restore.ts'
import { RARE_POINTS, Site } from '../restore-site.ts'

type Acl = NonNullable<TestClusterOptions['acls']>[number]

interface Task {
  readonly apis: readonly Pick<Api, 'key'>[]
  readonly action?: keyof typeof RESTORE
  /** Whether an administrator sees the other team's topic in the results. */
  readonly listsTopics?: true
  readonly prepare?: (admin: Admin) => Promise<unknown>
  readonly calls: readonly ((admin: Admin, url: string) => Promise<unknown>)[]
}

const FIRST_OWN_KEY = 10_000
/** A profile begins with a walk over the test worker's large heap, which blocks the node for long on a busy machine. */
const LONG_TIMEOUTS = { requestTimeoutMs: 240_000, retryTimeoutMs: 240_000 }
const restore = (action: keyof typeof RESTORE, ...calls: Task['calls']): Task => ({
  apis: [RestoreClusterApi],
  action,
  calls,
})

const backupsOf = (cluster: TestCluster) => cluster.node(1).broker?.backups ?? expect.unreachable()

const TASKS: Readonly<Record<string, Task>> = {
  'See the status of backups': { apis: [], calls: [(admin) => admin.backupStatus()] },
  'List restore points': restore('list', (admin) => admin.listRestorePoints()),
  'Take a restore point': { apis: [BackUpClusterApi], calls: [(admin) => admin.backUpCluster()] },
  'Verify a backup': { ...restore('verify', (admin) => admin.verifyBackup()), listsTopics: true },
  'Restore a cluster': {
    ...restore('cluster', (admin, url) => admin.restoreCluster(url, { dryRun: true })),
    listsTopics: true,
  },
  'Copy a topic from a restore point': restore('topic', (admin) => admin.restoreTopic('carts', { as: 'carts-copy' })),
  'Delete a topic with a final restore point': restore('delete', (admin) => admin.backUpAndDeleteTopic('carts')),
  'Undelete a topic': {
    ...restore('undelete', (admin) => admin.undeleteTopic('carts')),
    prepare: (admin) => admin.deleteTopic('carts'),
  },
  'See or change what a node logs': {
    apis: [DebugNodeApi],
    calls: [
      ({ nodes }) => nodes.logging(1),
      ({ nodes }) => nodes.setLogLevel(1, { level: null }),
      ({ nodes }) => nodes.logRequests(1, { clientId: 'shop', durationMs: 0 }),
    ],
  },
  "Read a node's report, metrics or CPU profile": {
    apis: [DebugNodeApi],
    listsTopics: true,
    calls: [({ nodes }) => nodes.report(1), ({ nodes }) => nodes.metrics(1), ({ nodes }) => nodes.profile(1, 1)],
  },
  'See slow and demoted brokers': {
    apis: [DescribeBrokerHealthApi, DescribeDemotedLagApi],
    calls: [({ health }) => health.describe(), ({ health }) => health.standbys([1])],
  },
  'See what a broker has scrubbed and repaired': {
    apis: [DescribeIntegrityApi],
    calls: [({ integrity }) => integrity.describe(1)],
  },
  'Verify a topic': { apis: [VerifyReplicasApi], calls: [({ integrity }) => integrity.verify('carts')] },
  'Erase keys': { apis: [EraseRecordsApi], calls: [(admin) => admin.erase({ topic: 'carts', keys: ['ada'] })] },
  'See the erasures of the topics that you may describe': {
    apis: [DescribeErasuresApi],
    listsTopics: true,
    prepare: (admin) => admin.erase({ topic: 'layoffs', keys: ['ada'] }),
    calls: [(admin) => admin.describeErasures()],
  },
  'Demote or promote a broker': { apis: [AlterDemotionApi], calls: [({ health }) => health.promote([1])] },
  'Prune groups or transactional IDs': {
    apis: [PruneStateApi],
    calls: [(admin) => admin.prune('groups', { pattern: '*', idleMs: 0 })],
  },
}

const OPERATIONS = {
  cluster: ['describe', 'describe-configs', 'alter', 'alter-configs'],
  topic: ['describe', 'describe-configs', 'read', 'write', 'create', 'delete', 'alter', 'alter-configs'],
} as const
const ALL = Object.entries(OPERATIONS).flatMap(([type, operations]) =>
  operations.map((operation) => `${type} ${operation}`),
)

/** Reads the permissions of each task, such as `cluster alter`, from the manual. */
function documented(): ReadonlyMap<string, readonly string[]> {
  const page = readFileSync(new URL('../../../../docs/reference/acls.md', import.meta.url), 'utf8')
  const rows = page.slice(page.indexOf("## Millrace's own requests")).matchAll(/^\| (?!Task)(.*?) \|(.*?)\|(.*?)\|$/gm)
  const permissions = (type: string, cell = '') =>
    Array.from(cell.matchAll(/`(.*?)`/g), ([, operation]) => `${type} ${operation}`)
  return new Map(
    Array.from(rows, ([, task = '', cluster, topic]) => [
      task,
      [...permissions('cluster', cluster), ...permissions('topic', topic)],
    ]),
  )
}

/** All permissions except one, and the one that implies it. */
function allBut(missing: string): readonly string[] {
  return ALL.filter((permission) => permission !== missing && permission !== missing.replace('describe', 'alter'))
}

/** Starts a cluster whose users have the given permissions, and know nothing of the topic `layoffs`. */
async function start(site: Site, users: Readonly<Record<string, readonly string[]>>) {
  const acls = Object.entries(users).flatMap(([user, permissions]) =>
    permissions.flatMap((permission) => {
      const [resourceType, operation] = permission.split(' ')
      const names = resourceType === 'topic' ? ['carts', 'carts-copy'] : ['kafka-cluster']
      return names.map((resourceName) => ({ principal: `User:${user}`, resourceType, resourceName, operation }) as Acl)
    }),
  )
  const cluster = await site.cluster({
    properties: RARE_POINTS,
    topics: { carts: { partitions: 1 }, layoffs: { partitions: 1, configs: { 'backup.enable': 'false' } } },
    users: Object.fromEntries(Object.keys(users).map((user) => [user, 'secret'])),
    acls,
  })
  await cluster.send('layoffs', [{ value: 'a' }])
  await cluster.client.admin.backUpCluster()
  return cluster
}

it('the manual and this test have every request of our own', () => {
  const tasks = Object.values(TASKS)
  const tested = new Set(tasks.flatMap(({ apis }) => apis.map(({ key }) => key)))
  const untested = TIERED_API_TABLE.filter(({ api }) => api.key >= FIRST_OWN_KEY && !tested.has(api.key))
  expect(untested.map(({ api }) => api.name)).toEqual([])
  expect(new Set(tasks.flatMap(({ action }) => action ?? []))).toEqual(new Set(Object.keys(RESTORE)))
  expect([...documented().keys()]).toEqual(Object.keys(TASKS))
})

it.each([...documented()])('"%s" needs exactly %j, and names no hidden topic', async (name, needed) => {
  const { prepare, calls, listsTopics } = TASKS[name] as Task
  const site = new Site()
  const lacking = Object.fromEntries(needed.map((permission, at) => [`lacking-${at}`, allBut(permission)]))
  const cluster = await start(site, { exact: needed, ...lacking })
  await prepare?.(cluster.client.admin)
  for (const user of Object.keys(lacking)) {
    await using client = createClient(cluster.login(user).connection)
    for (const call of calls) await expect(call(client.admin, site.url)).rejects.toThrow(/authoriz/i)
  }
  const results = async (admin: Admin) => JSON.stringify(await Promise.all(calls.map((call) => call(admin, site.url))))
  await using client = createClient({ ...cluster.login('exact').connection, ...LONG_TIMEOUTS })
  await using administrator = createClient({ ...cluster.connection, ...LONG_TIMEOUTS })
  expect(await results(client.admin)).not.toContain('layoffs')
  expect(listsTopics && (await results(administrator.admin)).includes('layoffs')).toBe(listsTopics)
})

it('a failing backup names only the topics that the user may describe', async () => {
  const cluster = await start(new Site(), { shop: ALL })
  const backups = backupsOf(cluster)
  const failure = 'carts-0 and layoffs-0 have no leader'
  const shown = 'carts-0 and (hidden topic) have no leader'
  const status = { ...backups.status, failure, closedTopics: [{ name: 'layoffs', state: 'deleting' as const }] }
  vi.spyOn(backups, 'status', 'get').mockReturnValue(status)
  const seen = Promise.withResolvers<void>()
  vi.spyOn(backups, 'takePoint').mockImplementation(async (onProgress) => {
    onProgress?.(failure)
    await seen.promise
    throw new Error(failure)
  })
  await using shop = createClient(cluster.login('shop').connection)
  const onProgress = vi.fn<(text: string) => void>((text) => text.includes('leader') && seen.resolve())
  expect(await shop.admin.backUpAndDeleteTopic('carts', { onProgress })).toMatchObject({ problem: shown })
  expect(onProgress).toHaveBeenCalledWith(shown)
  await expect(shop.admin.backUpCluster()).rejects.toThrow(shown)
  expect(await shop.admin.backupStatus()).toMatchObject({ failure: shown, closedTopics: [] })
})
