import { once } from 'node:events'
import { type AddressInfo, connect, createServer } from 'node:net'
import { setImmediate as turn, setTimeout as sleep } from 'node:timers/promises'
import { afterEach, describe, expect, it } from 'vitest'
import { HeartbeatWatch } from '../../../src/group/membership/heartbeat-watch.ts'
import { PROCESS } from '../../../src/process-world.ts'

const SESSION_MS = 1_000
const CHECK_INTERVAL_MS = SESSION_MS / 20

const closing: (() => void)[] = []
afterEach(() => closing.splice(0).forEach((close) => close()))

function watched(heartbeat: () => Promise<void> = async () => undefined) {
  const clock = { nowMs: 0 }
  const seen = { expired: 0, clock }
  const watch = new HeartbeatWatch({
    sessionTimeoutMs: SESSION_MS,
    heartbeat,
    expired: () => void seen.expired++,
    world: { ...PROCESS, wallMs: () => clock.nowMs },
  })
  closing.push(() => watch.close())
  return { watch, seen, clock }
}

/** Both ends of a connection within this process. */
async function connection() {
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const near = connect((server.address() as AddressInfo).port, '127.0.0.1')
  const [far] = await once(server, 'connection')
  closing.push(() => {
    near.destroy()
    server.close()
  })
  return { near, far: far as typeof near }
}

describe('the heartbeat watch', () => {
  it('expires the member once if the coordinator is silent for most of the session', async () => {
    const { watch, seen, clock } = watched()
    watch.confirmed(0)
    clock.nowMs = 600
    await sleep(3 * CHECK_INTERVAL_MS)
    expect(seen.expired).toBe(0)
    clock.nowMs = 601
    await expect.poll(() => seen.expired).toBe(1)
    clock.nowMs = 5_000
    await sleep(3 * CHECK_INTERVAL_MS)
    expect(seen.expired).toBe(1)
  })

  it('counts from the time at which the answered request was sent', () => {
    const { watch, seen, clock } = watched()
    watch.confirmed(100)
    clock.nowMs = 700
    watch.confirmed(50)
    watch.check()
    expect(seen.expired).toBe(0)
    clock.nowMs = 701
    watch.check()
    expect(seen.expired).toBe(1)
  })

  it('expires the member even if the clock was set back', () => {
    const { watch, seen, clock } = watched()
    clock.nowMs = 3_600_000
    watch.confirmed(watch.now())
    clock.nowMs = 0
    watch.check()
    expect(seen.expired).toBe(0)
    clock.nowMs = 601
    watch.check()
    expect(seen.expired).toBe(1)
  })

  it('reads the responses that arrived while the process was busy before it expires the member', async () => {
    const { watch, seen, clock } = watched()
    const { near, far } = await connection()
    watch.confirmed(0)
    near.on('data', () => watch.confirmed(500))
    // After this await, the code below runs first, then the timers, and then socket I/O.
    await turn()
    far.write('an answer')
    clock.nowMs = 700
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 3 * CHECK_INTERVAL_MS)
    await sleep(3 * CHECK_INTERVAL_MS)
    expect(seen.expired).toBe(0)
  })

  it('reads no more responses once other members may own the work', async () => {
    const { watch, seen, clock } = watched()
    const { near, far } = await connection()
    let expiredBefore = 0
    watch.confirmed(0)
    near.on('data', () => (expiredBefore = seen.expired))
    // After this await, the code below runs first, then the timers, and then socket I/O.
    await turn()
    far.write('more work')
    clock.nowMs = SESSION_MS
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 3 * CHECK_INTERVAL_MS)
    await expect.poll(() => near.bytesRead).toBeGreaterThan(0)
    expect(expiredBefore).toBe(1)
  })

  it('sends a limited number of overlapping heartbeats', async () => {
    let sent = 0
    const answer = Promise.withResolvers<void>()
    watched(() => {
      sent++
      return answer.promise
    })
    await expect.poll(() => sent).toBe(5)
    await sleep(3 * CHECK_INTERVAL_MS)
    expect(sent).toBe(5)
    answer.reject(new Error('the coordinator is gone'))
    await expect.poll(() => sent).toBeGreaterThan(5)
  })
})
