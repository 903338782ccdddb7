import { AuthorizationError, BatchError, TimeoutError } from '@millrace/client'
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { PROCESS } from '../../src/run/process-world.ts'
import { WarningLog, withReasons } from '../../src/run/worker-log.ts'
import { LOG } from './application.ts'

const denial = (topic: string): Error =>
  new AuthorizationError('fetch', {
    principal: 'User:ada',
    resourceType: 'topic',
    resourceNames: [topic],
    operation: 'read',
  })

let warnings: string[]
let now: number
beforeEach(() => {
  ;[warnings, now] = [[], 0]
  vi.spyOn(process, 'emitWarning').mockImplementation((message) => void warnings.push(String(message)))
  vi.spyOn(performance, 'now').mockImplementation(() => now)
})
afterEach(() => void vi.restoreAllMocks())

it('repeats a warning every 30 seconds, with the number of suppressed repeats', () => {
  const log = new WarningLog(PROCESS, 'shop')
  for (; now <= 30_000; now += 10_000)
    log.warn({ task: 'orders-0', error: new TimeoutError(`at ${now}`) }, 'restarting task')
  expect(warnings).toEqual([
    'shop, task orders-0: restarting task: at 0',
    'shop, task orders-0: restarting task (2 more since the last such warning): at 30000',
  ])
})

it('names each missing ACL, also behind other errors, and at most 100 in 30 seconds', () => {
  const log = new WarningLog(PROCESS, 'shop')
  const warn = (topic: string): void =>
    log.warn({ error: new BatchError('topics', [new TimeoutError('late'), denial(topic)]) }, 'cannot read')
  for (let at = 0; at < 200; at++) warn(`topic${at}`)
  expect(warnings).toHaveLength(100)
  now += 30_000
  warn('topic199')
  expect(warnings.at(-1)).toContain('millrace acl add --user ada --topic topic199 --allow read')
})

it('gives a JSON logger the message of an error', () => {
  const lines: string[] = []
  withReasons({ ...LOG, warn: (fields) => void lines.push(JSON.stringify(fields)) }).warn(
    { error: denial('orders') },
    'cannot read',
  )
  expect(lines).toEqual([expect.stringContaining('--topic orders --allow read')])
})
