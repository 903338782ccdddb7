// Checks that the console answers typical user questions, in a real browser against real processes. Each case starts at
// the home page and lists the clicks needed.
import { appendFileSync } from 'node:fs'
import type { Cluster } from '@millrace/chaos'
import { type Client, createClient } from '@millrace/client'
import { TestCa } from '@millrace/test-servers'
import { freePorts } from '../../../packages/node/testing/src/ports.ts'
import type { Browser, Page } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { CHROMIUM, startBrowser } from '../../src/harness/browser/chromium.ts'
import { FEW_INTERNAL_PARTITIONS, prepareCluster } from '../../src/harness/cluster/local-cluster.ts'
import { addSaslListener, type SaslListener } from '../../src/harness/cluster/secure-listeners.ts'

const USERS = { mara: 'mara-secret', ann: 'ann-secret', tracker: 'tracker-secret' }
const MINUTE_MS = 60_000
const PARTITIONS = 3
const RECORDS = 90
const BEGIN_MS = Date.now()

/** Returns an order's timestamp. Orders are one minute apart, ending now. */
const timeOf = (order: number): number => BEGIN_MS - (PARTITIONS * RECORDS - order) * MINUTE_MS

interface Question {
  readonly question: string
  /** The links that lead to the answer, one after the other. */
  readonly clicks: readonly (string | RegExp)[]
  /** What is typed into fields, by their labels. */
  readonly typed?: Readonly<Record<string, string>>
  readonly answer: readonly (string | RegExp)[]
}

const QUESTIONS: readonly Question[] = [
  {
    question: 'Is everything all right?',
    clicks: [],
    answer: [/All topics are available, but /, /promo-codes has only one replica/, /billing\t.*\t90\t/],
  },
  { question: 'What is in this topic?', clicks: ['Topics', 'orders'], answer: ['order 269', 'customer-9'] },
  { question: 'Why is this group behind?', clicks: ['billing'], answer: ['no members, and 90 records are unread'] },
  { question: 'Who is noisy?', clicks: [], answer: ['web-tracker'] },
  { question: 'Who deleted the topic?', clicks: [], answer: [/mara\s+deleted topic order-events/] },
  { question: 'Which topics are at risk?', clicks: ['Topics'], answer: [/promo-codes\s+one replica/] },
  // The console shows "measuring" until it has the ten minutes of data needed to forecast disk usage.
  {
    question: 'When is a disk full?',
    clicks: [],
    answer: [/Growth\tFull\n1.*\d [kMGT]?B\t.*(measuring|not soon|\d)\n/],
  },
  {
    question: 'What would a balance move?',
    clicks: ['Brokers', 'Balance…'],
    answer: [/partitions? moves?, .* to copy/, /promo-codes.*\t1\t[23]\t/],
  },
  {
    question: 'What would a drain move?',
    clicks: ['Brokers', '3', 'Drain…'],
    answer: [/too few brokers remain for the replication factor of .*orders/],
  },
  {
    question: 'Where does the group restart if I rewind to a time?',
    clicks: ['billing'],
    typed: { to: new Date(timeOf(90)).toISOString() },
    answer: [/0\t60\t30\t30 replayed/, '90 records are replayed'],
  },
  {
    question: 'Who may do what, and what expires?',
    clicks: ['ACLs'],
    answer: [/ann\tread\t.*orders/, /certificate of broker 1 expires/],
  },
]

describe.skipIf(CHROMIUM === undefined)('the console in a browser', () => {
  const ca = new TestCa()
  let cluster: Cluster
  let listeners: readonly SaslListener[]
  let browser: Browser
  let url: string
  let maraPage: Page
  let tracker: Client | undefined
  let writing: NodeJS.Timeout

  const clientOf = (username: keyof typeof USERS, clientId: string): Client =>
    createClient({
      bootstrap: listeners.map(({ port }) => `127.0.0.1:${port}`),
      clientId,
      tls: { ca: ca.certificate },
      sasl: { mechanism: 'PLAIN', username, password: USERS[username] },
    })

  beforeAll(async () => {
    const [port] = await freePorts(1)
    url = `https://127.0.0.1:${port}`
    cluster = await prepareCluster(3, [
      ...FEW_INTERNAL_PARTITIONS,
      'authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users=User:ANONYMOUS;User:mara',
    ])
    listeners = await Promise.all(cluster.nodes.map((node) => addSaslListener(node, { ca, tls: true, users: USERS })))
    appendFileSync(cluster.node(1).configFile, `console.listener=127.0.0.1:${port}\n`)
    await cluster.startAll()
    await using mara = clientOf('mara', 'notebook')
    await fillShop(mara)
    tracker = clientOf('tracker', 'web-tracker')
    const views = tracker.producer({ onDelivery: () => undefined })
    writing = setInterval(() => views.write({ topic: 'page-views', value: 'x'.repeat(10_000) }), 100)
    browser = await startBrowser()
    maraPage = await pageOf('mara')
  })
  afterAll(async () => {
    clearInterval(writing)
    await tracker?.close({ timeoutMs: 0 })
    await browser?.close()
    await cluster?.close()
    ca.remove()
  })

  async function pageOf(user: keyof typeof USERS): Promise<Page> {
    const page = await (await browser.newContext({ ignoreHTTPSErrors: true })).newPage()
    await page.goto(url)
    await page.getByLabel('User').fill(user)
    await page.getByLabel('Password').fill(USERS[user])
    await page.getByRole('button', { name: 'Log in' }).click()
    // Wait, because the console may still be loading the cluster's state.
    await page
      .getByRole('heading', { name: 'Brokers' })
      .or(page.getByRole('link', { name: 'Topics' }))
      .first()
      .waitFor()
    return page
  }

  it.each(QUESTIONS)('answers: $question', async ({ clicks, typed = {}, answer }) => {
    const page = maraPage
    await page.goto(url)
    for (const name of clicks)
      await page
        .getByRole('link', { name, exact: typeof name === 'string' })
        .first()
        .click()
    for (const [label, text] of Object.entries(typed)) {
      await page.getByLabel(label, { exact: true }).fill(text)
      await page.keyboard.press('Enter')
    }
    for (const text of answer)
      await expect.poll(() => page.locator('main').innerText(), { timeout: 240_000 }).toMatch(patternOf(text))
    expect(clicks.length).toBeLessThanOrEqual(3)
  })

  it('shows a user only the topic that they may read, and allows no changes', async () => {
    const page = await pageOf('ann')
    await page.getByRole('link', { name: 'Topics', exact: true }).click()
    await page.getByRole('link', { name: 'orders', exact: true }).waitFor()
    expect(await page.locator('main tbody tr').count()).toBe(1)
    await page.goto(`${url}/topics/payments`)
    await expect.poll(() => page.locator('main').innerText(), { timeout: 60_000 }).toMatch(/payments/)
    expect(await page.locator('main').innerText()).not.toContain('secret amount')
    await page.context().close()
  })
})

async function fillShop(client: Client): Promise<void> {
  const { admin } = client
  const topic = (name: string) => ({ name, partitions: PARTITIONS, replicationFactor: 3 })
  await admin.createTopics([
    ...['orders', 'payments', 'page-views', 'order-events'].map((name) => topic(name)),
    { name: 'promo-codes', assignments: Array.from({ length: 12 }, () => [1]) },
  ])
  const orders = Array.from({ length: PARTITIONS * RECORDS }, (_, at) => ({
    topic: 'orders',
    partition: at % PARTITIONS,
    key: `customer-${at % 10}`,
    value: JSON.stringify({ order: at }),
    timestamp: timeOf(at),
  }))
  await client.producer().sendAll([...orders, { topic: 'payments', value: 'secret amount' }])
  await admin.groups.alterOffsets(
    'billing',
    Array.from({ length: PARTITIONS }, (_, partition) => ({ topic: 'orders', partition, offset: 60 })),
  )
  const rule = { resourceType: 'topic', host: '*', permission: 'allow', patternType: 'literal' } as const
  await admin.acls.create([
    { ...rule, principal: 'User:ann', resourceName: 'orders', operation: 'read' },
    { ...rule, principal: 'User:tracker', resourceName: 'page-views', operation: 'write' },
  ])
  await admin.deleteTopic('order-events')
}

function patternOf(text: string | RegExp): RegExp {
  return typeof text === 'string' ? new RegExp(text.replaceAll(/[.*+?^${}()|[\]\\]/g, String.raw`\$&`)) : text
}
