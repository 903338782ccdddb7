// Opens every console page in a real browser. To test escaping, the cluster's names and values contain HTML markup
// wherever that is allowed.
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { createClient } from '@millrace/client'
import { createTestCluster, type TestCluster } from '@millrace/testing'
import type { AxeResults } from 'axe-core'
import type { Browser, Page } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { CHROMIUM, startBrowser } from '../../src/harness/browser/chromium.ts'

const MARKUP = `<img src=x onerror="window.ran=1">'&amp;`
const GROUP = encodeURIComponent(MARKUP)
const DESKTOP = { width: 1280, height: 720 }
const PHONE = 390

/** The path of each page, and whether it displays a string that contains markup. */
const PAGES: readonly (readonly [address: string, hasMarkup: boolean])[] = [
  ['/', true],
  ['/topics', false],
  ['/topics?q=%3Cimg%20src%3Dx%3E', false],
  ['/topics/new', false],
  ['/topics/orders', true],
  ['/topics/orders?open=0:0', true],
  [`/topics/orders?filter=${GROUP}`, false],
  ['/topics/orders/partitions', false],
  ['/topics/orders/consumers', true],
  ['/topics/orders/scheduled', true],
  ['/topics/orders/settings', false],
  ['/topics/orders/access', false],
  ['/groups', true],
  [`/groups/${GROUP}`, true],
  [`/groups/${GROUP}?rewind=start`, true],
  ['/pipeline', false],
  ['/schemas', false],
  ['/schemas/orders-value', true],
  [`/query?sql=${GROUP}`, true],
  [`/find?q=${GROUP.slice(0, 12)}`, true],
  ['/brokers', false],
  ['/brokers/1', false],
  ['/clients', true],
  ['/restore-points', false],
  ['/changes', true],
  ['/access', false],
  [`/nosuch${GROUP}`, false],
]

describe.skipIf(CHROMIUM === undefined)('a page of the console', () => {
  let cluster: TestCluster
  let browser: Browser
  /** The browser tab that all tests share, because each new tab starts a process. */
  let page: Page
  let errors: string[] = []

  beforeAll(async () => {
    const value = { name: MARKUP, [MARKUP]: [MARKUP] }
    cluster = await createTestCluster({
      console: true,
      registry: true,
      http: true,
      properties: { 'changes.topic.enable': 'true' },
      topics: { orders: { records: [{ key: MARKUP, value, headers: { [MARKUP]: MARKUP } }] } },
    })
    await using client = createClient({ bootstrap: cluster.bootstrap, clientId: MARKUP })
    await client.admin.groups.alterOffsets(MARKUP, [{ topic: 'orders', partition: 0, offset: 0 }])
    await client
      .producer()
      .send({ topic: 'orders', key: MARKUP, value: MARKUP, scheduleId: MARKUP, deliverAfter: '1h' })
    await client.admin.quotas.alter([{ entity: { clientId: MARKUP }, quotas: { producer_byte_rate: 1_000_000 } }])
    const schema = JSON.stringify({ type: 'record', name: 'Order', doc: MARKUP, fields: [] })
    const headers = { 'content-type': 'application/json' }
    await fetch(`${cluster.registry}/subjects/orders-value/versions`, {
      method: 'POST',
      headers,
      body: JSON.stringify({ schema }),
    })
    browser = await startBrowser()
    page = await browser.newPage({ viewport: DESKTOP })
    page.on('pageerror', ({ message }) => errors.push(message))
    page.on('console', (message) => {
      const isAnswer = message.text().startsWith('Failed to load resource')
      if (message.type() === 'error' && !isAnswer) errors.push(message.text())
    })
    // Inject axe through the debugger, because the page's Content Security Policy blocks external scripts.
    await page.addInitScript(AXE)
    await page.goto(`${cluster.console}/groups`)
    await page.getByRole('link', { name: MARKUP }).waitFor({ timeout: 60_000 })
  })
  afterAll(async () => {
    await browser?.close()
    await cluster?.close()
  })

  it.each(PAGES)('escapes markup and is accessible: %s', async (address, hasMarkup) => {
    errors = []
    await page.emulateMedia({ colorScheme: 'light' })
    await page.setViewportSize(DESKTOP)
    await page.goto(`${cluster.console}${address}`)
    await expect.poll(() => textOf(page), { timeout: 60_000 }).toContain(hasMarkup ? '<img src=x onerror=' : '')
    expect(await page.locator('img').count()).toBe(0)
    expect(await page.evaluate('window.ran')).toBeUndefined()
    expect(await seriousProblems(page)).toEqual([])
    await page.emulateMedia({ colorScheme: 'dark' })
    await page.setViewportSize({ width: PHONE, height: 800 })
    expect(await page.evaluate('document.documentElement.scrollWidth')).toBeLessThanOrEqual(PHONE)
    expect(await seriousProblems(page)).toEqual([])
    expect(errors).toEqual([])
  })
})

/** Returns the page's text, including the values of form fields. */
async function textOf(page: Page): Promise<string> {
  const fields = await page
    .locator('main :is(input, textarea)')
    .evaluateAll((all) => all.map((field) => 'value' in field && field.value))
  return `${await page.locator('main').innerText()} ${fields.join(' ')}`
}

const AXE = readFileSync(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8')

/** Returns the serious accessibility violations, such as keyboard, screen reader and contrast problems. */
async function seriousProblems(page: Page): Promise<readonly string[]> {
  const { violations } = await page.evaluate<AxeResults>("axe.run({ resultTypes: ['violations'] })")
  return violations
    .filter(({ impact }) => impact === 'serious' || impact === 'critical')
    .flatMap(({ id, nodes }) => nodes.map(({ html }) => `${id}: ${html.slice(0, 200)}`))
}
