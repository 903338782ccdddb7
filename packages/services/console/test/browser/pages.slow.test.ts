// Uses a console with sign-in as a person does: in a browser, behind a proxy that ends HTTPS, and mostly on a phone.
import { once } from 'node:events'
import { request } from 'node:http'
import { createServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { createCa } from '@millrace/certificates'
import { createClient } from '@millrace/client'
import { ClusterWatch } from '@millrace/diagnostics'
import { MemoryLogger } from '@millrace/runtime'
import { createTestCluster, type TestCluster } from '@millrace/testing'
import type { BrowserContext, Page } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { type Console, startConsole } from '../../src/index.ts'
import { HAS_BROWSER, startBrowser } from './start-browser.ts'

const PHONE = { width: 390, height: 800 }
const DESKTOP = { width: 1280, height: 800 }
const LONG = `payments_${'settlement'.repeat(12)}`

describe.skipIf(!HAS_BROWSER)('the console behind an HTTPS proxy', () => {
  const started = new AsyncDisposableStack()
  let cluster: TestCluster
  let console: Console
  let context: BrowserContext
  let page: Page

  beforeAll(async () => {
    const topics = { [LONG]: { partitions: 1, records: [{ value: 'a' }, { value: 'b' }] } }
    cluster = started.use(await createTestCluster({ topics, acls: [], properties: { 'changes.topic.enable': 'true' } }))
    const connect = () => createClient(cluster.connection)
    const client = connect()
    console = await startConsole({
      cluster: {
        client,
        nodes: null,
        authenticator: { kind: 'login', logIn: async ({ user }) => ({ user, client: connect() }) },
      },
      watch: new ClusterWatch({ client, nodes: null, everyMs: 500 }),
      log: new MemoryLogger(),
      host: '127.0.0.1',
      port: 0,
    })
    started.defer(() => console.close())
    const { certificate: cert, key } = createCa({ name: 'Test' }).issue({ name: 'proxy', hosts: ['127.0.0.1'] })
    const proxy = createServer({ cert, key }, (asked, answer) => {
      const headers = { ...asked.headers, host: new URL(console.url).host }
      const forwarded = request(`${console.url}${asked.url}`, { method: asked.method, headers }, (response) =>
        response.pipe(answer.writeHead(response.statusCode ?? 502, response.headers)),
      )
      asked.pipe(forwarded.on('error', () => answer.writeHead(502).end()))
    })
    await once(started.use(proxy).listen(0, '127.0.0.1'), 'listening')
    const baseURL = `https://127.0.0.1:${(proxy.address() as AddressInfo).port}`
    context = await started.use(await startBrowser()).newContext({ baseURL, ignoreHTTPSErrors: true, viewport: PHONE })
    page = await context.newPage()
  })
  afterAll(() => started.disposeAsync())

  async function logIn(tab: Page, user: string): Promise<void> {
    await tab.goto('/login')
    await tab.fill('#user', user)
    await tab.fill('#password', 'secret')
    await tab.click('button.go')
    await tab.waitForSelector('.user')
  }

  const overflow = (): Promise<number> => page.evaluate('document.documentElement.scrollWidth - innerWidth')

  it('has a login page that fits, and keeps its cookie from plain HTTP', async () => {
    await page.goto('/')
    const [user, password] = [await page.locator('#user').boundingBox(), await page.locator('#password').boundingBox()]
    expect(password).toMatchObject({ x: user?.x, width: user?.width })
    expect(await overflow()).toBe(0)
    await logIn(page, 'ann')
    expect(await context.cookies()).toMatchObject([{ secure: true, httpOnly: true }])
  })

  it('offers to skip the record at which a group has stopped, in a panel that is in sight', async () => {
    const consumer = cluster.client.consumer({ group: LONG, topics: [LONG], from: 'earliest' })
    await expect(consumer.run({ retry: { attempts: 1 } }, () => Promise.reject(new RangeError('bad')))).rejects.toThrow(
      'bad',
    )
    await page.waitForSelector('h1:has-text("has stopped")')
    await page.goto(`/groups/${LONG}`)
    await page.click('a:has-text("Skip it")')
    const panel = await page.waitForSelector('.ask.here, [data-panel]')
    expect((await panel.boundingBox())?.y).toBeLessThan(PHONE.height - 100)
  })

  it.each([PHONE, DESKTOP])('does not scroll sideways at a width of $width, whatever the names', async (size) => {
    await cluster.client.admin.acls.create([
      { principal: `User:${LONG}`, resourceType: 'topic', resourceName: LONG, operation: 'read' },
    ])
    await page.setViewportSize(size)
    const topic = `/topics/${LONG}`
    const paths = [
      '/',
      '/topics',
      topic,
      `${topic}/partitions?change=topic`,
      `${topic}/partitions?change=records&before=all`,
      `${topic}/settings?change=retention.ms&to=3d`,
      '/groups',
      `/groups/${LONG}`,
      `/groups/${LONG}?rewind=end&unread=skip`,
      `/restore-points?undelete=${LONG}`,
      `/access?change=add&user=${LONG}&name=${LONG}&op-read=1`,
      '/brokers',
      '/access',
      '/changes',
      '/clients?change=quota',
      '/query',
    ]
    for (const path of paths) {
      await page.goto(path)
      expect.soft(await overflow(), path).toBe(0)
    }
  })

  it('keeps short words whole and labels beside their fields on a phone', async () => {
    await page.setViewportSize(PHONE)
    const brokenWords = `[...document.querySelectorAll('tbody :is(th, td)')].flatMap((cell) => {
      const walker = document.createTreeWalker(cell, NodeFilter.SHOW_TEXT)
      const broken = []
      while (walker.nextNode())
        for (const { 0: word, index } of walker.currentNode.data.matchAll(/(?<!\\S)[a-z]{2,7}(?!\\S)/gi)) {
          const range = new Range()
          range.setStart(walker.currentNode, index)
          range.setEnd(walker.currentNode, index + word.length)
          if (range.getClientRects().length > 1) broken.push(word)
        }
      return broken
    })`
    for (const path of ['/topics', '/groups', '/brokers', '/access', '/changes']) {
      await page.goto(path)
      expect.soft(await page.evaluate(brokenWords), path).toEqual([])
    }
    await page.goto('/clients?change=quota')
    const [label, user] = await Promise.all(
      ['[for=quota-client]', '#quota-user'].map((id) => page.locator(id).boundingBox()),
    )
    expect(label?.y).toBeGreaterThanOrEqual((user?.y ?? 0) + (user?.height ?? 0))
  })

  it('fills in the limits of the user who is typed, and adds one more to them', async () => {
    const quotas = { producer_byte_rate: 1e6, consumer_byte_rate: 2e6 }
    await cluster.client.admin.quotas.alter([{ entity: { user: 'bob' }, quotas }])
    await page.goto('/clients?change=quota')
    await page.fill('#quota-user', 'bob')
    await expect.poll(() => page.inputValue('#quota-reads')).toBe('2')
    await page.fill('#quota-threads', '50')
    await page.click('button:has-text("Set the quota")')
    await page.waitForSelector('.note.done')
    expect(await cluster.client.admin.quotas.list()).toMatchObject([{ quotas: { ...quotas, request_percentage: 50 } }])
  })

  it('keeps a statement that is being typed when the fields of a topic are chosen', async () => {
    await cluster.client.admin.createTopic({ name: 'second' })
    await expect.poll(async () => (await page.goto('/query'))?.text()).toContain('second')
    await page.fill('textarea', 'select 1 from')
    await page.fill('#fields', 'second')
    await page.waitForURL(/second/)
    expect(await page.inputValue('textarea')).toBe('select 1 from')
  })

  it('shows the user who has signed in from another tab', async () => {
    await page.goto('/')
    await logIn(await context.newPage(), 'bob')
    await page.waitForSelector('.user:has-text("bob")')
    expect(await page.textContent('.user')).not.toContain('ann')
  })

  it('says that it is disconnected, and no longer shows its verdict', async () => {
    await console.close()
    await page.waitForSelector('[role=alert]:has-text("Disconnected")')
    expect(await page.isVisible('h1')).toBe(false)
  })
})
