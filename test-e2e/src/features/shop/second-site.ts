// A second secured cluster that mirrors the first. Both the migration and the failover use it.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { aclsFor } from '@millrace/client'
import { APPLICATIONS } from '../../../../examples/shop/src/layout.ts'
import { clientProperties } from '../../../../examples/shop/src/run/access.ts'
import { waitFor } from '../../harness/cluster/cluster-view.ts'
import type { Page } from '../manual/page.ts'
import { ADMIN_CONFIG, type Site } from '../manual/site.ts'
import { type Deployment, registryListeners, type ShopSite, TIMEOUT_MS, until } from './deployment.ts'

/** Matches the Connect worker settings in a service's properties file, which do not depend on the cluster. */
const WORKER_SETTINGS = /^group\.id=[^]*/m

const ALL_TOPICS = { " 'orders*'": '' }

interface Status {
  readonly copies: readonly { readonly topic: string; readonly state: string }[]
  readonly groups: readonly { readonly group: string; readonly state: string }[]
}

/** Starts a cluster that mirrors all topics of the current one, as a user with the migration ACLs. */
export async function openSecondSite(deployment: Deployment): Promise<ShopSite> {
  const { site, registryUrl } = deployment
  const password = crypto.randomUUID()
  await site.client.admin.scram.set([{ user: 'migration', mechanism: 'SCRAM-SHA-512', password }])
  await site.client.admin.acls.create(aclsFor({ user: 'migration', kind: 'migration', topics: ['*'] }))
  await site.client.admin.acls.create([
    { principal: 'User:migration', resourceType: 'topic', resourceName: '*', operation: 'alter-configs' },
  ])
  const source = site.file('source.properties')
  writeFileSync(source, clientProperties(site.file(ADMIN_CONFIG), registryUrl, { user: 'migration', password }))
  const second = await deployment.addSite([`migration.source.config=${source}`])
  second.env['MILLRACE_MIGRATE_FROM'] = source
  await repeat(second, 'from-kafka', 'millrace migrate plan', ALL_TOPICS)
  await copyTopics(second)
  return { site: second, registryUrl: await enableRegistry(second) }
}

/** Starts mirroring the topics that are not mirrored yet. */
export async function copyTopics(site: Site): Promise<void> {
  await repeat(site, 'from-kafka', 'millrace migrate start', ALL_TOPICS)
}

/**
 * Enables the schema registry and returns its URLs. Call this only after mirroring has started. A registry that started
 * earlier would create its own `_schemas` topic, and an existing topic cannot become a mirror.
 */
async function enableRegistry(site: Site): Promise<string> {
  const { listenerOf, registryUrl } = await registryListeners()
  for (const { id } of site.cluster.nodes) site.set(id, 'schema.registry.listener', listenerOf(id))
  for (const { id } of site.running()) {
    await site.stop(id)
    await site.start(id)
    await site.whole('_schemas')
  }
  return registryUrl
}

/** Retries a command from the manual until it succeeds, as the manual advises, and returns its output. */
export function repeat(site: Site, page: Page, words: string, changes?: Record<string, string>): Promise<string> {
  return waitFor(words, TIMEOUT_MS, () => site.run(page, words, changes), 1000)
}

export async function untilStatus(site: Site, what: string, isReached: (status: Status) => boolean): Promise<void> {
  await until(what, async () => {
    const printed = await site.run('from-kafka', 'millrace migrate status', { status: 'status --json' })
    if (!isReached(JSON.parse(printed) as Status)) throw new Error(printed)
    return true
  })
}

/** Waits until the second cluster has caught up with the first, including all partitions and ACLs. */
export async function untilInStep(first: Site, second: Site): Promise<void> {
  const layoutOf = async ({ client }: Site): Promise<string[]> => {
    const topics = (await client.admin.listTopics()).filter(({ name }) => !name.startsWith('__'))
    const acls = await client.admin.acls.list()
    return [
      ...topics.map(({ name, partitions }) => `${partitions.length} partitions of ${name}`),
      ...acls.map((acl) => JSON.stringify(acl)),
    ]
  }
  await until('the same topics and ACLs on both sites', async () => {
    const copied = new Set(await layoutOf(second))
    const missing = (await layoutOf(first)).filter((item) => !copied.has(item))
    if (missing.length > 0) throw new Error(`missing: ${missing.join(', ')}`)
    return true
  })
  await untilStatus(second, 'copies that are in step', ({ copies }) => copies.every(({ state }) => state === 'in step'))
}

function passwordOf(deployment: Deployment, user: string): string {
  return /password="([^"]*)"/.exec(deployment.read(`${user}.properties`))?.[1] ?? ''
}

/** Creates the users on the second cluster, because a migration copies ACLs but not credentials. */
export async function createUsers(deployment: Deployment, { client }: Site): Promise<void> {
  for (const mechanism of ['SCRAM-SHA-256', 'SCRAM-SHA-512'] as const)
    await client.admin.scram.set(
      APPLICATIONS.map(({ user }) => ({ user, mechanism, password: passwordOf(deployment, user) })),
    )
}

/**
 * Grants `describe-configs` to the streams application and to the user who redrives dead letters. Both read topic
 * configs to recognize mirrored topics.
 */
export async function grantReadingOrigins(site: Site): Promise<void> {
  for (const [user, topic] of [
    ['revenue', 'orders'],
    ['revenue', 'customers'],
    ['support', 'emails.dead'],
  ] as const)
    await site.run('users-and-acls', 'millrace acl add --topic orders', {
      orders: topic,
      alice: user,
      'read,write': 'describe-configs',
    })
}

/** Points a user's properties file at this cluster. It takes effect when the service next starts. */
export function pointTo(deployment: Deployment, user: string, { site, registryUrl }: ShopSite): void {
  const file = `${user}.properties`
  const login = { user, password: passwordOf(deployment, user) }
  const worker = WORKER_SETTINGS.exec(deployment.read(file))?.[0] ?? ''
  writeFileSync(
    join(deployment.directory, file),
    clientProperties(site.file(ADMIN_CONFIG), registryUrl, login) + worker,
  )
}

/** Sets up the share group by hand, because a migration does not copy its settings, nor a failover its progress. */
export async function prepareQueue(site: Site, position: '--to-earliest' | '--to-latest'): Promise<void> {
  const group = 'emails'
  await site.run('share-groups', 'millrace group reset-offsets thumbnails', {
    thumbnails: group,
    uploads: 'emails',
    '--to-earliest': `${position} --share`,
  })
  await site.client.admin.configs.alter([
    { type: 'group', name: group, changes: { 'share.isolation.level': 'read_committed' } },
  ])
}
