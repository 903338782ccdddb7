import { once } from 'node:events'
import http, { type IncomingMessage } from 'node:http'
import https from 'node:https'
import { text } from 'node:stream/consumers'
import { MemoryLogger } from '@millrace/runtime'
import { describe, expect, onTestFinished, test } from 'vitest'
import { createTestCluster, type TestClusterOptions } from '../src/index.ts'
import { eventually } from './eventually.ts'

/** Starts three nodes with consoles, and a simulated browser that keeps its cookie. */
async function start(options: TestClusterOptions) {
  const logs = [1, 2, 3].map(() => new MemoryLogger())
  const properties = { 'console.listener': '127.0.0.1:0' }
  const cluster = await createTestCluster({ ...options, nodes: 3, properties, log: (id) => logs[id - 1]! })
  onTestFinished(() => cluster[Symbol.asyncDispose]())
  const ready = await Promise.all(
    logs.map((log) =>
      eventually('a console', async () => log.lines.find(({ event }) => event === 'console ready') ?? null),
    ),
  )
  const browser = { cookie: '' }
  const send = async (node: number, path: string, form?: Record<string, string>) => {
    const url = `${ready[node - 1]?.fields['url'] as string}${path}`
    const headers = { ...browser, accept: 'application/json', 'content-type': 'application/x-www-form-urlencoded' }
    const settings = { method: form === undefined ? 'GET' : 'POST', headers, ca: cluster.ca ?? '' }
    const request = (url.startsWith('https') ? https : http).request(url, settings)
    const [response] = (await once(request.end(new URLSearchParams(form).toString()), 'response')) as [IncomingMessage]
    browser.cookie = response.headers['set-cookie']?.[0]?.split(';')[0] ?? browser.cookie
    return { status: response.statusCode, body: await text(response) }
  }
  return { cluster, browser, send }
}

describe('behind a load balancer without affinity', () => {
  const ADA = { user: 'ada', password: 'secret' }

  test('a session works on all nodes, until the user logs out on any of them or its node stops', async () => {
    const { cluster, browser, send } = await start({ users: { ada: ADA.password }, topics: { orders: {} } })
    await send(1, '/login', ADA)
    await expect.poll(async () => (await send(1, '/topics')).body).toContain('orders')
    for (const node of [2, 3]) expect((await send(node, '/topics')).body).toContain('orders')
    // Node 2 forwards this oversized body to node 1, which rejects it and closes the stream. The browser's connection
    // to node 2 must remain usable for the next request.
    expect([413, 502]).toContain((await send(2, '/query', { sql: 'x'.repeat(3_000_000) })).status)
    const { topicId } = await cluster.client.admin.describeTopic('orders')
    expect(await send(2, '/topics/orders/delete', { id: topicId, name: 'orders' })).toMatchObject({ status: 200 })
    await expect
      .poll(async () => (await cluster.client.admin.listTopics()).map(({ name }) => name))
      .not.toContain('orders')

    const { cookie } = browser
    await send(3, '/logout', {})
    for (const stale of [cookie, cookie.replace(/1$/, '99')]) {
      browser.cookie = stale
      for (const node of [1, 2]) expect(await send(node, '/topics')).toMatchObject({ status: 401 })
    }

    // A login ends the browser's previous session, on whichever node that is.
    for (const node of [1, 2]) {
      await send(1, '/login', ADA)
      const first = browser.cookie
      await send(node, '/login', ADA)
      browser.cookie = first
      expect(await send(1, '/topics')).toMatchObject({ status: 401 })
    }

    await send(3, '/login', ADA)
    await cluster.stop(3)
    expect(await send(1, '/topics')).toMatchObject({ status: 401 })
    await send(1, '/login', ADA)
    await expect.poll(() => send(2, '/topics')).toMatchObject({ status: 200 })
  })

  test('a browser without a login stays with the node that has its searches, as long as that runs', async () => {
    const { cluster, browser, send } = await start({ secured: false })
    for (const node of [3, 1, 2]) await expect.poll(() => send(node, '/topics')).toMatchObject({ status: 200 })
    expect(browser.cookie).toMatch(/=\.3$/)
    await cluster.stop(3)
    await expect.poll(() => send(2, '/topics')).toMatchObject({ status: 200 })
    expect(browser.cookie).toMatch(/=\.2$/)
  })
})
