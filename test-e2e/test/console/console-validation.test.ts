// Follows an operator who finds a record of plain JSON in an Avro topic, and then enables schema validation.
import { createClient } from '@millrace/client'
import { createTestCluster, type TestCluster } from '@millrace/testing'
import type { Browser, Page } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { CHROMIUM, startBrowser } from '../../src/harness/browser/chromium.ts'

const WAIT = { interval: 500, timeout: 90_000 }
const ORDER = { type: 'record', name: 'Order', fields: [{ name: 'item', type: 'string' }] }
const PLAIN = { topic: 'orders', value: '{"item":"coupon"}' }

describe.skipIf(CHROMIUM === undefined)('schema validation in the console', { timeout: 180_000 }, () => {
  let cluster: TestCluster
  let browser: Browser
  let page: Page

  const textAt = async (path: string): Promise<string> => {
    await page.goto(`${cluster.console}${path}`)
    return page.locator('main').innerText()
  }

  async function change(to: string): Promise<void> {
    await page.getByLabel('New value').fill(to)
    await page.getByRole('button', { name: 'Preview' }).click()
    await page.getByRole('button', { name: `Set to ${to}` }).click()
    await page.getByText(`is ${to} now`).waitFor()
  }

  beforeAll(async () => {
    const topics = { orders: { partitions: 1 }, notes: { records: [{ value: { text: 'hello' } }] } }
    cluster = await createTestCluster({ console: true, registry: true, http: true, topics })
    await fetch(`${cluster.registry}/subjects/orders-value/versions`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ schema: JSON.stringify(ORDER) }),
    })
    await using producer = cluster.client.producer()
    await producer.sendAll([{ topic: 'orders', value: Buffer.from('\0\0\0\0\x01\x06tea') }, PLAIN])
    browser = await startBrowser()
    page = await browser.newPage({ viewport: { width: 1280, height: 720 } })
  })
  afterAll(async () => {
    await browser?.close()
    await cluster?.close()
  })

  it('marks a record that does not fit, although the topic does not validate', async () => {
    await expect.poll(() => textAt('/topics/orders'), WAIT).toMatch(/Invalid item coupon/)
    expect(await page.locator('#record-0-0').innerText()).toMatch(/\titem tea/)
    await page.locator('#record-0-1 a').click()
    await page.getByText('This record does not fit its topic: the value has no schema ID.').waitFor()
    expect(await textAt('/topics/notes')).toMatch(/\ttext hello/)
  })

  it('finds the record with a filter and with SQL', async () => {
    await page.goto(`${cluster.console}/topics/orders?filter=error+is+not+null`)
    await page.locator('#found-0-1').waitFor()
    expect(await page.locator('#found-0-0').count()).toBe(0)
    await page.goto(`${cluster.console}/query?sql=select+offset,+error+from+orders`)
    await page.getByRole('button', { name: /^Run/ }).click()
    await page.getByRole('cell', { name: 'the value has no schema ID' }).waitFor(WAIT)
  })

  it('enables validation, and then leads from the overview to the writer and its record', async () => {
    await page.goto(`${cluster.console}/topics/orders/settings?show=all`)
    await page.getByRole('link', { name: 'Change schema.validation.mode' }).click()
    await change('report')
    await page.getByRole('link', { name: 'Schema validation…' }).click()
    await change('true')

    await using client = createClient({ ...cluster.connection, clientId: '<b>import' })
    const { offset } = await client.producer().send(PLAIN)
    const writer = /has stored 1 invalid record from User:\w+ \(client <b>import at 127\.0\.0\.1\)/
    await expect.poll(() => textAt('/'), WAIT).toMatch(writer)
    await page.getByRole('link', { name: 'View record' }).click()
    await page.getByRole('heading', { name: `Partition 0, offset ${offset}` }).waitFor()
    expect(await page.getByRole('region', { name: 'Writers of invalid records' }).innerText()).toMatch(writer)
  })
})
