import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { createServer, type IncomingMessage, request } from 'node:http'
import { buffer } from 'node:stream/consumers'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { MillraceError } from '@millrace/base'
import { MemoryStreams } from '@millrace/runtime'
import { testWorld } from '@millrace/sim-world'
import { expect, test } from 'vitest'
import { tryConnect } from '../../src/cluster/node-request.ts'
import { Channel, runServices, type ServiceContext, ServiceSupervisor } from '../../src/services.ts'

const AT = { host: 'node', port: 80 }
const slowStart = Promise.withResolvers<void>()
const STARTERS = {
  slow: ({ serve }: ServiceContext) =>
    slowStart.promise.then(() => serve(createServer(), { limits: { connections: 1, answers: 1 } })),
  echo: ({ serve }: ServiceContext) =>
    serve(
      createServer(
        (body, response) =>
          void buffer(body).then(
            (bytes) => response.end(bytes),
            () => {},
          ),
      ),
      { limits: { connections: 100, answers: 100 } },
    ),
  broken: () => Promise.reject(new MillraceError('CONFIG_INVALID', 'It is broken.', { fix: 'Repair it.' })),
}

interface FakeProcess {
  readonly startSeconds: number
  isStuck: boolean
  isKilled: boolean
  unreadChunks: number
  crash(): void
}

async function settle(): Promise<void> {
  for (let turn = 0; turn < 20; turn++) await nextTurn()
}

async function supervise(name: keyof typeof STARTERS = 'echo') {
  const world = testWorld()
  const streams = new MemoryStreams()
  const processes: FakeProcess[] = []
  const errors: Error[] = []
  const supervisor = new ServiceSupervisor(world, ({ message, exited }) => {
    const crash = (): void => exited('crashed', 'it exited with code 1\nits output')
    const process = { startSeconds: world.time.nowUs / 1e6, isStuck: false, isKilled: false, unreadChunks: 0, crash }
    processes.push(process)
    const channel = new Channel((sent) => void setImmediate(message, structuredClone(sent)))
    runServices(channel, world, STARTERS)
    return {
      send(sent) {
        if (!process.isStuck) setImmediate((copy) => channel.receive(copy), structuredClone(sent))
        else if ('method' in sent && sent.method === 'data') process.unreadChunks++
      },
      kill: () => void (process.isKilled = true),
    }
  })
  await supervisor.listen({ name, settings: () => null, failed: (error) => void errors.push(error) }, streams, AT)
  const connect = async () => (await tryConnect(streams, AT, 60_000)) ?? Promise.reject(new Error('refused'))
  const echo = async (body = Buffer.from('hello')): Promise<boolean> => {
    const socket = await connect()
    const sent = request({ method: 'POST', headers: { connection: 'keep-alive' }, createConnection: () => socket })
    const [response] = (await once(sent.end(body), 'response')) as [IncomingMessage]
    return body.equals(await buffer(response))
  }
  const pass = async (seconds: number): Promise<void> => {
    for (let second = 0; second < seconds; second++) {
      await settle()
      world.time.pass(1000)
    }
    await settle()
  }
  return { world, supervisor, processes, errors, connect, echo, pass }
}

test('the first connection starts the process, which gets concurrent requests of any size intact', async () => {
  const { processes, echo, pass } = await supervise()
  await pass(5)
  expect(processes).toHaveLength(0)
  const sizes = [0, 1, 65_536, 262_144, 262_145, 1_500_000]
  expect(await Promise.all(sizes.map((size) => echo(randomBytes(size))))).not.toContain(false)
  await pass(100)
  expect(processes).toMatchObject([{ isKilled: false }])
})

test('a stuck process holds one chunk per connection, and is replaced after ten seconds', async () => {
  const { world, supervisor, processes, connect, echo, pass } = await supervise()
  const socket = await connect()
  await settle()
  processes[0]!.isStuck = true
  for (let count = 0; count < 10; count++) socket.write('chunk')
  await pass(10)
  expect(processes).toMatchObject([{ isKilled: false, unreadChunks: 1 }])
  await pass(2)
  expect(processes).toMatchObject([{ isKilled: true }, { isKilled: false }])
  expect(socket.destroyed).toBe(true)
  expect(await echo()).toBe(true)
  expect(supervisor).toMatchObject({ outage: null, restarts: { unresponsive: 1, crashed: 0 } })
  expect(world.log.lines[0]).toMatchObject({ level: 'error', fields: { services: ['echo'], reason: 'unresponsive' } })
})

test('a slow startup does not count toward the watchdog timeout once the process runs', async () => {
  const { processes, connect, pass } = await supervise('slow')
  await connect()
  await settle()
  processes[0]!.isStuck = true
  await pass(30)
  slowStart.resolve()
  await pass(9)
  expect(processes).toMatchObject([{ isKilled: false }])
  await pass(3)
  expect(processes).toMatchObject([{ isKilled: true }, { isKilled: false }])
})

test('restarts back off, connections fail fast meanwhile, and a stable minute resets the backoff', async () => {
  const { world, supervisor, processes, connect, echo, pass } = await supervise()
  await echo()
  const delays: number[] = []
  for (const runSeconds of [0, 0, 0, 0, 0, 0, 0, 0, 61]) {
    await pass(runSeconds)
    const [count, crashSeconds] = [processes.length, world.time.nowUs / 1e6]
    processes.at(-1)!.crash()
    expect(supervisor.outage).toBe('it exited with code 1')
    const socket = await connect()
    await settle()
    world.time.turn()
    await settle()
    expect(socket.destroyed).toBe(true)
    while (processes.length === count) await pass(1)
    delays.push(Math.round(processes.at(-1)!.startSeconds - crashSeconds))
  }
  expect(delays).toStrictEqual([0, 1, 2, 4, 8, 16, 30, 30, 0])
})

test.each(['stuck', 'crashed'])(
  'stopping completes although the process is %s, and launches no new process',
  async (state) => {
    const { supervisor, processes, connect, echo, pass } = await supervise()
    await echo()
    if (state === 'stuck') processes[0]!.isStuck = true
    else processes[0]!.crash()
    await Promise.all([supervisor.stop(), pass(2)])
    await pass(60)
    expect(processes).toMatchObject([{ isKilled: true }])
    await expect(connect()).rejects.toThrow('refused')
  },
)

test('a service that cannot start is reported once with its fix, and gives up its port', async () => {
  const { errors, connect, echo, pass } = await supervise('broken')
  await expect(echo()).rejects.toThrow(/closed|hang up/)
  await pass(60)
  expect(errors).toMatchObject([{ code: 'CONFIG_INVALID', message: 'It is broken.', fix: 'Repair it.' }])
  await expect(connect()).rejects.toThrow('refused')
})
