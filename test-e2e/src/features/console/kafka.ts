import { type Client, createClient } from '@millrace/client'
import { waitFor } from '../../harness/cluster/cluster-view.ts'
import { startConsole } from './start-console.ts'
import { makeNewGroups } from './new-groups.ts'
import { pagesOf } from './pages.ts'
import { PageClient } from './page-client.ts'

const RECORDS = 1_000
/** How long to wait for the console to refresh its view of the cluster. */
const READ_AGAIN_MS = 60_000
/** The console's message for a cluster without an authorizer. */
const NO_AUTHORIZER = 'This cluster has no authorizer'

interface CheckContext {
  readonly pageClient: PageClient
  readonly client: Client
  readonly bootstrap: readonly string[]
  readonly topic: string
  /** A group that has read all records. */
  readonly group: string
}

/** A named check. `run` may return a note on what could not be tested on this cluster. */
type Check = readonly [name: string, run: (context: CheckContext) => Promise<string | void>]

/** The pages for which Apache Kafka lacks data, each with the console's explanation. */
const UNKNOWN: readonly (readonly [path: string, reason: RegExp])[] = [
  ['/changes', /Apache Kafka keeps no audit log/],
  ['/clients', /does not report client metrics\. The Kafka protocol does not report it/],
  ['/brokers', /Not reported by this cluster .*Bytes that consumers read The Kafka protocol does not report it/],
  ['/brokers', /Members of streams groups They are streams groups/],
  ['/groups/GROUP', /Rebalances Unknown: only Millrace nodes report them/],
]

const CHECKS: readonly Check[] = [
  ['a topic is created', createTopic],
  ['its messages are shown', showMessages],
  ['a record is found by a field', findRecord],
  ['a query counts its records', count],
  ['a setting is set', setSetting],
  ['partitions are added', addPartitions],
  ['groups of all types are listed', listGroups],
  ['a group is rewound', rewind],
  ['an ACL is added and removed', changeRules],
  ['a quota is set and removed', changeQuota],
  ['every page opens', openPages],
  ['what Apache Kafka does not report is named with the reason', nameGaps],
  ['a group and a topic are deleted', deleteAll],
]

/**
 * Tests the console's pages and forms against any Kafka cluster, using a dedicated topic. Returns whether everything
 * worked.
 */
export async function useBesideKafka(bootstrap: readonly string[], say: (text: string) => void): Promise<boolean> {
  await using console = await startConsole(bootstrap)
  const name = `console-check-${Date.now().toString(36)}`
  const failures: string[] = []
  await using client = createClient({ bootstrap })
  const context = { pageClient: new PageClient(console.url), client, bootstrap, topic: name, group: `${name}-reader` }
  for (const [what, run] of CHECKS)
    await run(context).then(
      (exception) => say(exception === undefined ? `works: ${what}` : `not tried: ${what}: ${exception}`),
      (error: Error) => {
        failures.push(what)
        say(`FAILS: ${what}: ${error.message}`)
      },
    )
  return failures.length === 0
}

async function createTopic({ pageClient, client, topic }: CheckContext): Promise<void> {
  const page = await pageClient.press(
    `/topics/new?name=${topic}&partitions=2&replicas=1&kept=7+days`,
    `Create ${topic}`,
  )
  expectText(page.text, new RegExp(`Created topic ${topic}\\.`))
  await using producer = client.producer()
  const value = (order: number): string => JSON.stringify({ order, status: order % 10 === 0 ? 'paid' : 'new' })
  await producer.sendAll(
    Array.from({ length: RECORDS }, (_, order) => ({ topic, partition: order % 2, value: value(order) })),
  )
}

async function showMessages({ pageClient, topic }: CheckContext): Promise<void> {
  const { records } = await pageClient.data<{ readonly records: readonly unknown[] }>(`/topics/${topic}`)
  if (records.length !== 50) throw new Error(`the page has ${records.length} records`)
}

async function findRecord({ pageClient, topic }: CheckContext): Promise<void> {
  const address = `/topics/${topic}?filter=${encodeURIComponent('value.order = 7')}`
  await waitFor('the record', READ_AGAIN_MS, async () => {
    const { found } = await pageClient.data<{ readonly found: readonly { readonly offset: number }[] }>(address)
    return found[0]?.offset === 3 ? true : null
  })
}

async function count({ pageClient, topic }: CheckContext): Promise<void> {
  const sql = `select count(*) as records from "${topic}" where value->>'status' = 'paid'`
  const { html } = await pageClient.press('/query', 'Run', { sql, max: '1GB' })
  const run = /run=([\w-]+)/.exec(html)?.[1] ?? ''
  await waitFor('the result', READ_AGAIN_MS, async () => {
    const { text } = await pageClient.open(`/query?run=${run}&sql=${encodeURIComponent(sql)}`)
    return /\b100\b/.test(text) ? true : null
  })
}

async function setSetting({ pageClient, client, topic }: CheckContext): Promise<void> {
  await pageClient.press(`/topics/${topic}/settings?change=retention.ms&to=3d`, 'Set to')
  await waitFor('the setting', READ_AGAIN_MS, async () => {
    const [settings = []] = await client.admin.configs.describe([{ type: 'topic', name: topic }])
    return settings.find(({ name }) => name === 'retention.ms')?.value === String(3 * 86_400_000) ? true : null
  })
}

async function addPartitions({ pageClient, client, topic }: CheckContext): Promise<void> {
  await pageClient.press(`/topics/${topic}/partitions?change=partitions&to=3`, 'Add 1 partition')
  await waitFor('the partition', READ_AGAIN_MS, async () =>
    (await client.admin.describeTopic(topic)).partitions.length === 3 ? true : null,
  )
}

async function listGroups({ pageClient, client, bootstrap, topic, group }: CheckContext): Promise<void> {
  const offsets = [0, 1].map((partition) => ({ topic, partition, offset: RECORDS / 2 }))
  await client.admin.groups.alterOffsets(group, offsets)
  await makeNewGroups(bootstrap[0] as string, topic, topic)
  await waitFor('a group of each type', READ_AGAIN_MS, async () => {
    const { groups } = await pageClient.data<{ readonly groups: readonly { readonly type: string }[] }>(
      `/groups?q=${topic}`,
    )
    const types = groups.map(({ type }) => type).toSorted()
    if (types.join() === 'classic,consumer,share,streams') return true
    throw new Error(`there are ${types.join(', ') || 'none'}`)
  })
  for (const type of ['consumer', 'share', 'streams']) {
    const { status, text } = await pageClient.open(`/groups/${topic}-${type}`)
    if (status !== 200) throw new Error(`the ${type} group returned status ${status}: ${text}`)
  }
}

async function rewind({ pageClient, client, group }: CheckContext): Promise<void> {
  await pageClient.press(`/groups/${group}?rewind=start`, 'Reset 2 partitions')
  const offsets = (await client.admin.groups.offsets(group)).map(({ offset }) => offset)
  if (offsets.join() !== '0,0') throw new Error(`its offsets are ${offsets.join(', ')}`)
}

async function changeRules({ pageClient, topic }: CheckContext): Promise<string | void> {
  if ((await pageClient.open('/access')).text.includes(NO_AUTHORIZER)) return NO_AUTHORIZER
  const user = `${topic}-user`
  await pageClient.press(`/access?change=add&user=${user}&op-read=1&type=topic&name=${topic}`, 'Create ACL')
  const html = await pageWith(pageClient, `/access?user=${user}`, /1 ACL applies to/)
  const remove = /href="([^"]*change=remove[^"]*)"/.exec(html)?.[1]?.replaceAll('&amp;', '&') ?? ''
  await pageClient.press(remove, 'Remove ACL')
  await pageWith(pageClient, `/access?user=${user}`, /No ACL applies to/)
}

async function changeQuota({ pageClient, topic }: CheckContext): Promise<void> {
  const address = `/clients?change=quota&client=${topic}`
  await pageClient.press(`${address}&writes=5`, 'Set the quota')
  await pageWith(pageClient, '/clients', new RegExp(`Quotas .*${topic}`))
  await pageClient.press(`${address}&writes-was=5`, 'Set the quota')
}

async function openPages({ pageClient, topic, group }: CheckContext): Promise<void> {
  for (const path of pagesOf(topic, group)) {
    const { status, html, text } = await pageClient.open(path)
    if (status !== 200 || html.includes('role="alert"')) throw new Error(`${path} answered ${status}: ${text}`)
  }
}

async function nameGaps({ pageClient, group }: CheckContext): Promise<void> {
  for (const [path, reason] of UNKNOWN) expectText((await pageClient.open(path.replace('GROUP', group))).text, reason)
}

async function deleteAll({ pageClient, client, topic, group }: CheckContext): Promise<void> {
  await pageClient.press(`/groups/${group}?change=delete`, `Delete ${group}`)
  await pageClient.press(`/topics/${topic}/partitions?change=topic`, 'Delete topic', { name: topic })
  await waitFor('the end of the topic', READ_AGAIN_MS, async () =>
    (await client.admin.listTopics()).some(({ name }) => name === topic) ? null : true,
  )
}

/** Polls a page until it matches, because Kafka's brokers apply a change shortly after acknowledging it. */
function pageWith(pageClient: PageClient, address: string, wanted: RegExp): Promise<string> {
  return waitFor(address, READ_AGAIN_MS, async () => {
    const { html, text } = await pageClient.open(address)
    expectText(text, wanted)
    return html
  })
}

function expectText(text: string, wanted: RegExp): void {
  if (!wanted.test(text)) throw new Error(`the page does not say ${String(wanted)}: ${text}`)
}
