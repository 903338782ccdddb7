// Gives users random ACLs, and checks that no console route reveals more than the user could learn directly from the
// broker. Each fact about the cluster has a marker: a string that appears in a response only if that fact is revealed.
import { once } from 'node:events'
import type { IncomingMessage } from 'node:http'
import { get } from 'node:https'
import { text as readText } from 'node:stream/consumers'
import { Draw, scheduleTopic, sum } from '@millrace/base'
import { type Client, createClient, findAuthorizationError, type NewAcl, retryTopic } from '@millrace/client'
import { type ClusterSnapshot, ClusterWatch, type TopicState } from '@millrace/diagnostics'
import { MemoryLogger, SeededRandom } from '@millrace/runtime'
import { createTestCluster } from '@millrace/testing'
import { afterAll, expect, inject, test, vi } from 'vitest'
import { startConsole } from '../../src/index.ts'
import { CHANGES } from '../../src/pages/pages.ts'
import { view } from '../snapshot.ts'
import { FORM_ROUTES, PAGE_ROUTES } from './routes.ts'

const FIRST = Number(process.env['MILLRACE_SEED'] ?? 1)
const SEEDS = Array.from({ length: 6 * inject('depth') }, (_, at) => FIRST + at)
/**
 * Each topic has a single replica, which causes a finding. Four topics are enough for those findings to be merged into
 * a summary.
 */
const TOPICS = ['shop-apples', 'shop-pears', 'bank-coins', 'bank-notes.dead']
const GROUPS = ['shop-pickers', 'bank-tellers']
const RETRY = retryTopic('bank-tellers')
const settingOf = (topic: string): string => `76543210${TOPICS.indexOf(topic)}`
const valueOf = (topic: string): string => `payload-${TOPICS.indexOf(topic)}`

const cluster = await createTestCluster({
  nodes: 2,
  http: true,
  timeoutMs: 60_000,
  users: { root: 'secret', ...Object.fromEntries(SEEDS.map((seed) => [`user${seed}`, 'secret'])) },
  properties: {
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': 'User:root',
  },
})
const { admin } = cluster.client
const nodes = { get: getAsRoot }
const whole = await fillCluster()
const site = await startConsole({
  cluster: {
    client: clientOf('root'),
    nodes,
    authenticator: { kind: 'login', logIn: async ({ user }) => ({ user, client: clientOf(user) }) },
  },
  watch: { ...view(whole), start: () => undefined, stop: () => undefined },
  log: new MemoryLogger(),
  host: '127.0.0.1',
  port: 0,
})
afterAll(async () => {
  await site.close()
  await cluster.close()
})

function clientOf(username: string): Client {
  return createClient({ ...cluster.connection, sasl: { mechanism: 'PLAIN', username, password: 'secret' } })
}

async function getAsRoot(node: number, path: string): Promise<string> {
  const request = get(`${cluster.http[node - 1]}${path}`, { ca: cluster.ca ?? '', auth: 'root:secret' })
  const [response] = (await once(request, 'response')) as [IncomingMessage]
  const body = await readText(response)
  if (response.statusCode !== 200) throw new Error(body)
  return body
}

/**
 * Fills the cluster, and returns a snapshot in which the groups have a different lag in each topic, and one group has
 * waiting retries.
 */
async function fillCluster(): Promise<ClusterSnapshot> {
  for (const [at, name] of TOPICS.entries()) {
    await admin.createTopic({ name, partitions: 1, replicationFactor: 1, configs: { 'retention.ms': settingOf(name) } })
    await cluster.send(
      name,
      Array.from({ length: 12 + 2 ** at }, () => ({ value: valueOf(name) })),
    )
  }
  const worker = cluster.client.consumer({ group: 'bank-tellers', topics: ['bank-coins'] })
  void worker.run({ retry: { delays: ['1d'] } }, () => Promise.reject(new RangeError('vault-locked')))
  await cluster.caughtUp('bank-tellers')
  await worker.close()
  for (const group of GROUPS)
    await admin.groups.alterOffsets(
      group,
      TOPICS.map((topic) => ({ topic, partition: 0, offset: 12 })),
    )
  const watch = new ClusterWatch({ client: cluster.client, nodes, everyMs: 200 })
  watch.start()
  await vi.waitUntil(() => JSON.stringify(watch.snapshot?.findings ?? []).includes('vault-locked'), 60_000)
  watch.stop()
  return watch.snapshot as ClusterSnapshot
}

/** Returns random ACLs. None of them allows changes, so the cluster stays the same for all users. */
function randomAcls(principal: string, draw: Draw): NewAcl[] {
  const onCluster = draw.subset(['describe', 'describe-configs'] as const, 50)
  const others = Array.from({ length: draw.between(3, 10) }, (): NewAcl => {
    const resourceType = draw.pick(['topic', 'topic', 'group'] as const)
    const resourceName = draw.pick(['*', 'shop-', 'bank-', ...(resourceType === 'topic' ? [...TOPICS, RETRY] : GROUPS)])
    return {
      principal,
      resourceType,
      resourceName,
      patternType: resourceName.endsWith('-') ? 'prefixed' : 'literal',
      operation: resourceType === 'topic' ? draw.pick(['describe', 'describe-configs', 'read'] as const) : 'describe',
      permission: draw.chance(20) ? 'deny' : 'allow',
    }
  })
  return [
    ...others,
    ...onCluster.map((operation): NewAcl => ({
      principal,
      resourceType: 'cluster',
      resourceName: 'kafka-cluster',
      operation,
    })),
    // Deny access to the audit log, which has the names and settings of all topics.
    { principal, resourceType: 'topic', resourceName: '__changes', operation: 'read', permission: 'deny' },
  ]
}

async function isAllowed(request: Promise<unknown>): Promise<boolean> {
  return request.then(
    () => true,
    (error: Error) => (findAuthorizationError(error) === null ? Promise.reject(error) : false),
  )
}

/**
 * Requests each fact directly from the broker. Returns a map from each fact's marker string to whether the broker
 * allowed the request.
 */
async function askBroker(client: Client): Promise<ReadonlyMap<string, boolean>> {
  const read = async (topic: string): Promise<void> => {
    for await (const _ of client.consumer({ assign: [{ topic, partition: 0, from: 'earliest' }], until: 'end' })) return
  }
  const seesCluster = await isAllowed(client.admin.acls.list())
  const readsRetries = await isAllowed(read(scheduleTopic(RETRY)))
  const answers = new Map([
    ['vault-locked', readsRetries],
    ['RangeError', readsRetries || seesCluster],
    ['"freeBytes"', seesCluster],
    [RETRY, seesCluster || (await isAllowed(client.admin.describeTopic(RETRY)))],
  ])
  for (const group of GROUPS) answers.set(group, await isAllowed(client.admin.groups.offsets(group)))
  for (const topic of TOPICS) {
    answers.set(topic, await isAllowed(client.admin.describeTopic(topic)))
    answers.set(settingOf(topic), await isAllowed(client.admin.topicConfigs(topic)))
    answers.set(valueOf(topic), await isAllowed(read(topic)))
  }
  return answers
}

type Browse = (url: string, type: 'text/html' | 'application/json', form?: string) => Promise<Response>

async function logIn(user: string): Promise<Browse> {
  const login = await fetch(`${site.url}/login`, {
    method: 'POST',
    body: new URLSearchParams({ user, password: 'secret' }),
    redirect: 'manual',
  })
  const cookie = login.headers.get('set-cookie')?.split(';')[0] ?? ''
  return (url, accept, form) =>
    fetch(site.url + url, {
      headers: { accept, cookie },
      ...(form !== undefined && { method: 'POST', body: new URLSearchParams(form) }),
    })
}

/** Fills the parameters of a route or a form. */
function fill(text: string, topic: string, group: string): string {
  const values: Record<string, string> = {
    topic,
    group,
    id: whole.topics.get(topic)?.id ?? '',
    subject: `${topic}-value`,
  }
  return text.replaceAll(/:([a-z]+)/g, (_, name: string) => values[name] ?? '1')
}

/**
 * Returns the markers that appear in a response but not in the request. The retry topic's name contains the group's
 * name, which would cause a false match. So the topic's name is removed from the response before searching for the
 * other markers.
 */
function revealed(markers: Iterable<string>, request: string, body: string): string[] {
  return [...markers].filter(
    (marker) => !request.includes(marker) && (marker === RETRY ? body : body.replaceAll(RETRY, '')).includes(marker),
  )
}

/** Opens all pages as HTML and JSON, and resolves with the markers in each. */
async function crawl(browse: Browse, markers: readonly string[]): Promise<{ url: string; marker: string }[]> {
  const routes = Object.entries(PAGE_ROUTES).flatMap(([path, queries]) => queries.map((query) => `${path}?${query}`))
  const urls = routes.flatMap((route) => TOPICS.flatMap((topic) => GROUPS.map((group) => fill(route, topic, group))))
  const found = []
  for (const url of new Set(urls))
    for (const type of ['text/html', 'application/json'] as const) {
      const response = await browse(url, type)
      const body = await response.text()
      expect(response.status, `${url}: ${body.slice(-2_000)}`).not.toBe(500)
      found.push(...revealed(markers, url, body).map((marker) => ({ url, marker })))
    }
  return found
}

/** Reads the state that the forms would change if they wrongly used the console's own permissions. */
function changeableState(topic: string, group: string): Promise<unknown> {
  return Promise.all([
    admin
      .listTopics()
      .then((topics) =>
        topics.flatMap(({ name, internal, partitions }) => (internal ? [] : [name, partitions.length])),
      ),
    admin.topicConfigs(topic),
    admin.partitionOffsets([{ topic, partition: 0 }], 'earliest'),
    admin.partitionOffsets([{ topic: scheduleTopic(RETRY), partition: 0 }], 'latest'),
    admin.groups.offsets(group),
    admin.acls.list().then(({ length }) => length),
    admin.quotas.list(),
  ])
}

test('the crawl finds every marker for a super user', async () => {
  const markers = [...(await askBroker(cluster.client)).keys()]
  const found = await crawl(await logIn('root'), markers)
  expect(new Set(found.map(({ marker }) => marker))).toEqual(new Set(markers))
})

test.each(SEEDS)('every route shows only what the broker shows to the user (seed %i)', async (seed) => {
  const [user, draw] = [`user${seed}`, new Draw(new SeededRandom(String(seed)))]
  await admin.acls.create(randomAcls(`User:${user}`, draw))
  // Wait until all brokers have the new ACLs. Creating a topic achieves this, because that call waits for every broker.
  await admin.createTopic({ name: `barrier${seed}`, partitions: 2 })
  await using client = clientOf(user)
  const answers = await askBroker(client)
  const allowed = (marker: string): boolean => answers.get(marker) === true
  const denied = [...answers.keys()].filter((marker) => !allowed(marker))
  const browse = await logIn(user)

  // Resource names on the access page are not leaks if the user may list ACLs, because the ACLs contain the same names.
  const seesCluster = allowed('"freeBytes"')
  const isNamedByBroker = ({ url, marker }: { url: string; marker: string }): boolean =>
    seesCluster && url.startsWith('/access') && [...TOPICS, ...GROUPS].includes(marker)
  expect((await crawl(browse, denied)).filter((found) => !isNamedByBroker(found))).toEqual([])

  const { topics } = (await (await browse('/topics?sort=name', 'application/json')).json()) as { topics: TopicState[] }
  expect(topics.filter(({ name }) => TOPICS.includes(name))).toMatchObject(
    TOPICS.filter(allowed)
      .toSorted()
      .map((name) => ({
        name,
        bytesOnDisks: seesCluster ? whole.topics.get(name)?.bytesOnDisks : null,
        ...(allowed(settingOf(name)) ? { settings: { 'retention.ms': settingOf(name) } } : { hasHiddenSettings: true }),
      })),
  )
  const groups = GROUPS.filter(allowed)
    .toSorted()
    .map(async (name) => {
      const { partitions } = await client.admin.groups.lag(name)
      return { name, unread: sum(partitions.map(({ lag }) => lag ?? 0)) }
    })
  expect(await (await browse('/groups?sort=name', 'application/json')).json()).toMatchObject({
    groups: await Promise.all(groups),
  })

  const [topic, group] = [draw.pick(TOPICS), draw.pick(GROUPS)]
  const before = await changeableState(topic, group)
  for (const { path } of CHANGES) {
    const [url, form] = [fill(path, topic, group), fill(FORM_ROUTES[path] ?? '', topic, group)]
    const response = await browse(url, 'text/html', form)
    const body = await response.text()
    expect({ url, markers: revealed(denied, url + form, body) }).toEqual({ url, markers: [] })
    expect(response.status, `${url}: ${body.slice(-2_000)}`).not.toBe(500)
  }
  expect(await changeableState(topic, group)).toEqual(before)
})
