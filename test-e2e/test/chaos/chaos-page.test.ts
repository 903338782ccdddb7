import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { type ChaosReport, renderPage } from '@millrace/chaos'
import { checkHistory, type Operation } from '@millrace/history-checker'
import { afterAll, describe, expect, it } from 'vitest'
import { CHROMIUM, startBrowser } from '../../src/harness/browser/chromium.ts'

const S = 1_000_000
/**
 * Builds a report with one write per second for a minute. The write at index `lost` is acknowledged but missing, and
 * the next write reuses its offset.
 */
function reportOf(lost: number): ChaosReport {
  const history = Array.from({ length: 60 }, (_, at): Operation => {
    const value = { value: `w1:${at}`, offset: at > lost ? at - 1 : at }
    const times = { invokedUs: at * S, endedUs: (at + 0.1) * S }
    return {
      client: 'w1',
      kind: 'send',
      ...times,
      outcome: 'ok',
      topic: 'writes',
      partition: 0,
      values: [value],
      acks: -1,
    }
  })
  return {
    verdict: 'failed',
    reasons: [],
    schedule: { minutes: 1, nodes: 3, kinds: ['kill'] },
    seed: 42,
    environment: 'processes',
    version: '0.1.0',
    startedMs: 0,
    healedUs: 50 * S,
    readUs: 60 * S,
    faults: [{ kind: 'kill', detail: 'node 1', startedUs: 20 * S, endedUs: 30 * S, majority: true, succeeded: 10 }],
    skipped: [],
    history,
    violations: checkHistory(history),
  }
}

describe.skipIf(CHROMIUM === undefined)('the page of a chaos run in a browser', () => {
  const directory = mkdtempSync(join(tmpdir(), 'millrace-chaos-page-'))
  afterAll(() => rmSync(directory, { recursive: true, force: true }))

  it('shows the verdict, and the operations around a violation after a click', async () => {
    const file = join(directory, 'report.html')
    writeFileSync(file, renderPage(reportOf(25)))
    const browser = await startBrowser()
    try {
      const page = await browser.newPage()
      const errors: string[] = []
      page.on('pageerror', ({ message }) => errors.push(message))
      await page.goto(pathToFileURL(file).href)
      expect(await page.textContent('h1')).toMatch(/^Failed: \d+ violations? in 60 operations under 1 fault\.$/)
      expect(await page.textContent('#timeline')).toContain('node 1')
      expect(await page.locator('#rows .own').count()).toBe(0)
      await page.click('[data-violation="0"]')
      const own = await page.locator('#rows .own').allTextContents()
      expect(own.some((text) => text.includes('w1:25 at 25'))).toBe(true)
      expect(own.some((text) => text.includes('w1:26 at 25'))).toBe(true)
      expect(await page.locator('#rows tr').count()).toBeLessThan(60)
      expect(await page.locator('#timeline .mark').count()).toBeGreaterThan(0)
      expect(errors).toEqual([])
    } finally {
      await browser.close()
    }
  })
})
