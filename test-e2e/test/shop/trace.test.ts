import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import type { SpanRow } from '../../src/features/shop-trace/waterfall.ts'

const MAIN = join(import.meta.dirname, '../../src/features/shop-trace/main.ts')

test('one trace follows an order from checkout through billing, streams and a dead letter to its e-mail', async () => {
  const env = { ...process.env, MILLRACE_TEST_SECURED: '' }
  const { stdout } = await promisify(execFile)(process.execPath, [MAIN, '--json'], { env, timeout: 280_000 })
  const ancestors: string[] = []
  const paths = (JSON.parse(stdout) as SpanRow[]).map(({ depth, name, error }) => {
    ancestors.splice(depth, ancestors.length, name)
    return ancestors.join(' > ') + (error === null ? '' : `: ${error}`)
  })
  const order = 'checkout > send orders'
  const email = `${order} > process orders (billing) > send emails`
  expect(paths).toEqual(
    expect.arrayContaining([
      `${order} > process orders (revenue)`,
      `${order} > send revenue`,
      `${order} > process orders (billing) > send invoices`,
      `${email} > process emails (emails): the mailbox is full`,
      `${email} > send emails.dead`,
      `${email} > send emails`,
      `${email} > process emails (emails)`,
    ]),
  )
})
