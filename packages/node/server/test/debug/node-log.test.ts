import { IoError } from '@millrace/base'
import { MemoryLogger } from '@millrace/runtime'
import { BROKER_KEYS } from '@millrace/settings'
import { expect, it } from 'vitest'
import { NodeLog } from '../../src/debug/node-log.ts'
import { shareableSettings } from '../../src/debug/shareable-settings.ts'

function openLog(level = 'info') {
  const output = new MemoryLogger()
  const config = { nodeId: 7, properties: new Map([['log.level', level]]) }
  const log = new NodeLog({ output, clock: { wallMs: () => 0 }, config })
  return { log, output, kept: () => log.recent().lines.map((line) => JSON.parse(line) as object) }
}

it('a logger follows its own level, else that of root, else log.level', () => {
  const { log, output } = openLog('WARN')
  const child = log.logger('broker').child({ follower: 2 })
  const written = (): string => {
    output.lines.length = 0
    for (const level of ['debug', 'info', 'warn', 'error'] as const) child[level]({}, level)
    return output.lines.map(({ event }) => event).join()
  }
  expect(written()).toBe('warn,error')
  expect(output.lines[0]?.fields).toEqual({ node: 7, follower: 2 })
  log.setLevel('root', 'off')
  expect(output.lines.at(-1)?.fields).toMatchObject({ logger: 'root', from: 'warn', to: 'off' })
  expect(written()).toBe('')
  log.setLevel('broker', 'debug')
  expect(written()).toBe('debug,info,warn,error')
  for (const name of ['broker', 'root'] as const) log.setLevel(name, null)
  expect(written()).toBe('warn,error')
})

it('the kept lines are bounded, and debug lines evict no others', () => {
  const { log, kept } = openLog('error')
  log.logger('root').info({}, 'below the level')
  const requests = log.unfiltered()
  for (let at = 0; at < 2_000; at++) requests.debug({ at, topic: 't'.repeat(249) }, 'request')
  const { debugLines, dropped } = log.recent()
  expect(debugLines.join('').length).toBeLessThanOrEqual(256 * 1024)
  expect(debugLines.length + dropped).toBe(2_000)
  expect(debugLines.at(-1)).toContain('"at":1999')
  expect(kept()).toMatchObject([{ event: 'below the level' }])
})

it.each([
  ['text', 'hunter2'],
  ['a list', [['hunter2'], [[['hunter2']]]]],
  ['an object', { topic: 'hunter2', hunter2: 1 }],
  ['a map', new Map([['hunter2', 1n]])],
  ['bytes', Buffer.from('hunter2')],
  ['an error', Object.assign(new Error('bad\n    at hunter2', { cause: 'hunter2' }), { code: 'hunter2' })],
  ['a reworded error', Object.assign(new Error('hunter2'), { message: 'bad' })],
])('a kept line has no secret from %s in an unlisted field', (_, value) => {
  const { log } = openLog()
  log.logger('broker').child({ invented: value }).warn({ value, key: value, url: value, error: value }, 'event')
  for (const name of ['root', 'services'] as const) log.logger(name).warn({ user: value, reason: value }, 'event')
  expect(log.recent().lines).toHaveLength(3)
  expect(log.recent().lines.join()).not.toMatch(/hunter2|104,117/)
})

it('a kept line has no HTTP URL, even in its event or in a listed field', () => {
  const { log, kept } = openLog()
  const text = 'jwks=http://me:hunter2@idp.example/keys?key=hunter2 is unencrypted'
  const listeners = 'SSL://kafka-1:9093'
  log.logger('broker').warn({ problem: text, error: new IoError('EIO', '/data', text), listeners }, text)
  expect(log.recent().lines.join()).not.toContain('hunter2')
  expect(kept()).toMatchObject([{ listeners, event: 'jwks=(left out) is unencrypted' }])
})

it('a kept line has names, figures, I/O errors and stacks', () => {
  const { log, kept } = openLog()
  const fields = { topic: 'orders', voters: [1, 2], reason: 'its session expired', errors: ['NOT_CONTROLLER'] }
  log
    .logger('controller')
    .warn({ ...fields, error: new IoError('EIO', '/data', 'failed'), cause: new TypeError('x') }, 'event')
  const cause = { type: 'TypeError', stack: expect.arrayContaining([expect.stringContaining('node-log.test.ts')]) }
  expect(kept()).toMatchObject([{ ...fields, error: 'failed (EIO) /data', cause }])
})

it('no password, URL, invalid value or unknown setting is shareable', () => {
  const names = [...BROKER_KEYS.values()]
    .filter(({ name, type }) => !['string', 'list', 'class'].includes(type) || name.endsWith('.url'))
    .flatMap(({ name }) => [name, `listener.name.clients.${name}`])
  const secrets = new Map([...names, 'plugin.pin'].map((name) => [name, 's3://hunter2']))
  expect(new Set(Object.values(shareableSettings(secrets)))).toEqual(new Set([null]))
  const plain = { 'log.dirs': '/data', 'listener.name.clients.ssl.client.auth': 'required', 'num.partitions': '3' }
  expect(shareableSettings(new Map(Object.entries(plain)))).toEqual(plain)
})
