import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { IoError, MillraceError } from '@millrace/base'
import { describe, expect, test } from 'vitest'
import {
  fatalExit,
  FATAL_EXIT_CODES,
  MemoryLogger,
  memoryWorld,
  processLogger,
  productionWorld,
  SystemClock,
} from '../src/index.ts'

describe('the log of a process', () => {
  function lines(
    level: 'debug' | 'info',
    write: (log: ReturnType<typeof processLogger>) => void,
  ): Record<string, unknown>[] {
    const written: string[] = []
    write(processLogger({ level, write: (line) => written.push(line) }))
    return written.map((line) => JSON.parse(line) as Record<string, unknown>)
  }

  test('is one JSON object per line, with the fields of the child and of the call', () => {
    const [line] = lines('info', (log) =>
      log.child({ node: 1 }).warn({ partition: 't-0', bytes: 12n }, 'it is late 100 %s'),
    )
    expect(line).toMatchObject({ level: 'warn', node: 1, partition: 't-0', bytes: 12, event: 'it is late 100 %s' })
    expect(line?.['time']).toMatch(/^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z$/)
  })

  test('leaves out lines below its level', () => {
    const all = (log: ReturnType<typeof processLogger>): void => {
      log.debug({}, 'a')
      log.info({}, 'b')
      log.warn({}, 'c')
      log.error({}, 'd')
    }
    expect(lines('info', all).map(({ event }) => event)).toEqual(['b', 'c', 'd'])
    expect(lines('debug', all).map(({ event }) => event)).toEqual(['a', 'b', 'c', 'd'])
  })

  test('shows errors with message, stack and cause, and accepts circular fields', () => {
    const self: Record<string, unknown> = {}
    self['self'] = self
    const error = new Error('outer', { cause: new Error('inner') })
    const [line] = lines('info', (log) => log.error({ error, self }, 'failed'))
    expect(line?.['error']).toMatchObject({ type: 'Error', message: expect.stringContaining('outer') })
    expect(JSON.stringify(line?.['error'])).toContain('inner')
  })

  test('shows a failure of a disk or the network as its message and fix, without a stack', () => {
    const [line] = lines('info', (log) =>
      log.error(
        {
          error: new IoError('EIO', '/data/a', "EIO: i/o error, open '/data/a'"),
          cause: new MillraceError('PORT_TAKEN', 'Port 9 is taken.', { fix: 'Name another.' }),
        },
        'failed',
      ),
    )
    expect(line).toMatchObject({ error: "EIO: i/o error, open '/data/a'", cause: 'Port 9 is taken. Name another.' })
  })

  test('can be readable text', () => {
    const written: string[] = []
    const log = processLogger({ pretty: true, write: (line) => written.push(line) })
    log.info({ node: 1, topic: 'a b', peer: 'host:1' }, 'joined')
    log.error({ error: new Error('no luck') }, 'failed')
    const plain = written.map((line) => line.replaceAll(new RegExp(`${String.fromCharCode(27)}\\[\\d+m`, 'g'), ''))
    expect(plain[0]).toMatch(/^\d\d:\d\d:\d\d\.\d{3} INFO {2}joined node=1 topic="a b" peer=host:1\n$/)
    expect(plain[1]).toMatch(/^\S+ ERROR failed error="no luck"\n {4}Error: no luck\n {8}at /)
  })

  test('contains no terminal control sequences', () => {
    const text = 'a\u001b[2J\u009b2J\u007f\u202eb\nc'
    const written = [true, false].map((pretty) => {
      const lines: string[] = []
      const log = processLogger({ pretty, write: (line) => lines.push(line) })
      log.warn({ clientId: text, users: [text], error: new Error(text) }, `closed ${text}`)
      return lines.join('').replaceAll(new RegExp(`${String.fromCharCode(27)}\\[\\d+m`, 'g'), '')
    })
    for (const plain of written) expect(plain).not.toMatch(/[^\P{Cc}\n]|\p{Bidi_Control}/u)
    expect(JSON.parse(written[1] as string)).toMatchObject({ clientId: text, event: `closed ${text}` })
  })

  test('in memory keeps the newest lines', () => {
    const log = new MemoryLogger(10)
    const child = log.child({ node: 1 })
    for (let at = 0; at < 25; at++) child.info({ at }, 'tick')
    expect(log.lines.length).toBeLessThanOrEqual(10)
    expect(log.lines.at(-1)).toEqual({ level: 'info', fields: { node: 1, at: 24 }, event: 'tick' })
  })
})

describe('a fatal error', () => {
  test('logs the reason and exits with its code', () => {
    const log = new MemoryLogger()
    const codes: number[] = []
    const exit = (code: number): never => {
      codes.push(code)
      throw new Error('exited')
    }
    const fatal = fatalExit(new SystemClock(), log, exit)
    expect(() => fatal('disk-failed', new Error('input/output error'))).toThrow('exited')
    expect(codes).toEqual([FATAL_EXIT_CODES['disk-failed']])
    expect(log.lines[0]).toMatchObject({
      level: 'error',
      fields: { code: 'disk-failed' },
      event: expect.stringMatching(/^the node is stopping: no log directory can be read and written/),
    })
  })

  test('ends a real process after its log line was written', () => {
    const program = join(import.meta.dirname, 'programs', 'fatal-process.ts')
    const { status, stdout } = spawnSync(process.execPath, [program])
    expect(status).toBe(FATAL_EXIT_CODES['store-failed'])
    expect(JSON.parse(stdout.toString())).toMatchObject({
      level: 'error',
      code: 'store-failed',
      cause: { message: 'gone' },
    })
  })

  test('in memory calls the option `fatal`, then throws', () => {
    const codes: string[] = []
    const world = memoryWorld({ name: 'one', fatal: (code) => codes.push(code) })
    expect(() => world.fatal('broken-invariant', 'why')).toThrow(
      /node one stopped because of an error: broken-invariant: why/,
    )
    expect(codes).toEqual(['broken-invariant'])
  })
})

test('the random numbers of worlds in memory depend on name and seed', () => {
  const draw = (name: string, seed: string): number => memoryWorld({ name, seed }).random.uint32()
  expect(draw('a', 's')).toBe(draw('a', 's'))
  expect(draw('a', 's')).not.toBe(draw('b', 's'))
  expect(draw('a', 's')).not.toBe(draw('a', 't'))
})

test('productionWorld has every part', () => {
  const world = productionWorld({ logger: { level: 'silent' } })
  const parts = [
    'clock',
    'compute',
    'disk',
    'fatal',
    'log',
    'openObjectStore',
    'peers',
    'processTimes',
    'raftStore',
    'random',
    'streams',
    'timers',
    'tls',
  ]
  expect(Object.keys(world).sort()).toEqual(parts)
})
