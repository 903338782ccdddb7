import { setTimeout as sleep } from 'node:timers/promises'
import fastify from 'fastify'
import type { Browser, Page } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { Assets } from '../../src/server/assets.ts'
import { HAS_BROWSER, startBrowser } from './start-browser.ts'

/** The HTML of a page that refreshes continuously, and shows the number of responses so far. */
const pageUrl = (count: number, script: string, end: string, user: string, job: string): string => `<!doctype html>
  <html><body>
    <nav id="nav"></nav><p class="user">${user}</p>
    <main id="main" data-refresh="20" ${job}>
      <p class="top"><span>Topic</span><span id="count">${count}</span></p>
      <form><input id="time" name="at" value=""><input id="filter" name="filter" value="old"></form>
      <h1>Healthy</h1>
      <form><select id="of" name="of" data-live-field><option>a</option><option>b</option></select></form>
      <a id="action" href="/?${count}">Action ${count}</a>
      <a id="clear" href="/?clear">Clear</a>
      <button id="address" data-copy-address="/query?sql=1">Copy URL</button>
      <form method="post" data-changes-nothing><textarea id="sql">select 1</textarea></form>
      ${end}
    </main>
    <script type="module" src="${script}"></script>
  </body></html>`

describe.skipIf(!HAS_BROWSER)('a page that is refreshed', () => {
  let browser: Browser
  let page: Page
  let count = 0
  let isStarting = false
  let isSilent = false
  let end = ''
  let user = 'ann'
  let job = ''
  let tookMs = 0
  let answeredMs = 0
  const pausesMs: number[] = []
  const assets = new Assets()
  const server = fastify({ forceCloseConnections: true })
  assets.serve(server)
  server.get('/', async ({ url }, reply) => {
    if (isSilent) return reply.hijack()
    reply.type('text/html')
    pausesMs.push(performance.now() - answeredMs)
    if (tookMs > 0) await sleep(tookMs)
    answeredMs = performance.now()
    if (isStarting) return reply.code(502).send('<h1>Bad gateway</h1>')
    return reply.send(pageUrl(++count, await assets.scriptUrl(), url === '/?more' ? '' : end, user, job))
  })

  beforeAll(async () => {
    const url = await server.listen({ host: '127.0.0.1', port: 0 })
    browser = await startBrowser()
    page = await browser.newPage()
    await page.goto(url)
  })

  afterAll(async () => {
    await browser.close()
    await server.close()
  })

  /** Waits until the page shows a response that was sent after this call. */
  async function refreshed(): Promise<void> {
    await page.waitForFunction(`Number(document.getElementById('count').textContent) > ${count}`)
  }

  it('keeps what a person has typed, until the person goes elsewhere', async () => {
    await page.fill('#time', '14:00')
    await page.fill('#filter', 'new')
    await page.locator('#filter').blur()
    await refreshed()
    expect([await page.inputValue('#time'), await page.inputValue('#filter')]).toEqual(['14:00', 'new'])
    await page.click('#clear')
    await page.waitForURL('**/?clear')
    expect([await page.inputValue('#time'), await page.inputValue('#filter')]).toEqual(['', 'old'])
  })

  it('keeps refreshing while the user edits a statement, because a query that is not polled is stopped', async () => {
    await page.fill('#sql', 'select 2')
    await refreshed()
    await refreshed()
    await page.keyboard.type('3')
    await page.locator('#sql').blur()
    await refreshed()
    expect(await page.inputValue('#sql')).toBe('select 23')
  })

  it('keeps a statement when a field of another form changes the page', async () => {
    await page.fill('#sql', 'select 4')
    await page.focus('#of')
    await page.selectOption('#of', 'b')
    await page.waitForURL('**/?of=b')
    expect(await page.inputValue('#sql')).toBe('select 4')
  })

  it('changes the text of a focused link together with its target', async () => {
    await page.focus('#action')
    await refreshed()
    const link = await page.evaluate(`{ const { text, search } = document.getElementById('action'); [text, search] }`)
    const [text, search] = link as [string, string]
    expect(text).toBe(`Action ${search.slice(1)}`)
  })

  it('shows the name of a user who has logged in from another tab', async () => {
    user = 'bob'
    await page.waitForSelector('.user:has-text("bob")')
    expect(await page.locator('.user').count()).toBe(1)
  })

  it('scrolls to a panel that a link opens', async () => {
    end = '<p style="height: 3000px"></p><section class="ask here">Preview</section>'
    await page.click('#clear')
    await page.waitForFunction(`document.querySelector('.ask')?.getBoundingClientRect().top < innerHeight`)
    expect(await page.evaluate('scrollY')).toBeGreaterThan(2_000)
    await page.evaluate('scrollTo(0, 0)')
  })

  it('requests more rows only once, however often it was refreshed before', async () => {
    end = '<p style="height: 10000px"></p><a id="more" data-more href="/?more">More</a>'
    for (let times = 0; times < 3; times++) await refreshed()
    await page.evaluate(`{
      const { replaceState } = history, ask = fetch
      let isShown = false
      window.asked = 0
      history.replaceState = (...given) => ((isShown = true), replaceState.apply(history, given))
      window.fetch = (address, how) => ((asked += Number(!isShown && address.endsWith('?more'))), ask(address, how))
      document.getElementById('more').scrollIntoView()
    }`)
    await page.waitForURL('**/?more')
    expect(await page.evaluate('asked')).toBe(1)
  })

  it('copies addresses that others can open, also without HTTPS', async () => {
    for (const isSecure of [true, false]) {
      await page.evaluate(
        `Object.defineProperty(window, 'isSecureContext', { value: ${isSecure}, configurable: true })`,
      )
      await page.click('#address')
      await page.fill('#time', '')
      await page.focus('#time')
      await page.keyboard.press('Control+V')
      expect(await page.inputValue('#time')).toBe(`${new URL(page.url()).origin}/query?sql=1`)
    }
  })

  it('says that it is disconnected while a proxy returns errors, and refreshes again afterwards', async () => {
    isStarting = true
    await page.waitForSelector('.lost [role=alert]')
    expect(await page.textContent('[role=alert]')).toMatch(/^Disconnected\. The console has not answered since \d\d:/)
    isStarting = false
    await refreshed()
    expect(await page.locator('h1').allTextContents()).toEqual(['Healthy'])
    expect(await page.locator('[role=alert]').count()).toBe(0)
  })

  it('times out a request that hangs, and refreshes again afterwards', async () => {
    await page.evaluate(
      '{ const { timeout } = AbortSignal; AbortSignal.timeout = () => (window.limit = timeout.call(AbortSignal, 200)) }',
    )
    await page.waitForFunction('window.limit !== undefined')
    isSilent = true
    await page.waitForSelector('.lost')
    isSilent = false
    await page.evaluate('AbortSignal.timeout = () => new AbortController().signal')
    await refreshed()
    expect(await page.locator('.lost').count()).toBe(0)
  })

  it('is refreshed in a hidden tab only while its job runs', async () => {
    const hide = (isHidden: boolean): Promise<unknown> =>
      page.evaluate(`Object.defineProperty(document, 'hidden', { value: ${isHidden}, configurable: true }).hidden`)
    job = 'data-job'
    await page.waitForSelector('main[data-job]')
    await hide(true)
    await refreshed()
    await refreshed()
    job = ''
    await page.waitForSelector('main:not([data-job])')
    const last = count
    await sleep(500)
    expect(count).toBe(last)
    await hide(false)
    await refreshed()
  })

  it('is refreshed less often if it is slow', async () => {
    tookMs = 50
    await refreshed()
    await refreshed()
    pausesMs.length = 0
    await refreshed()
    await refreshed()
    expect(Math.min(...pausesMs)).toBeGreaterThan(3 * tookMs)
  })
})
