// A demoted replica that its leader calls a standby must rejoin a busy ISR that needs it, however slow its broker is.
import { SeededRandom } from '@millrace/runtime'
import { expect, it } from 'vitest'
import { SickCluster } from './sick-cluster.ts'

const FIRST_SEED = Number(process.env['MILLRACE_SEED'] ?? 1)
const SEEDS = Array.from({ length: 16 * Number(process.env['MILLRACE_DEPTH'] ?? 1) }, (_, at) => FIRST_SEED + at)
const [LEADER, FOLLOWER, SICK] = [2, 3, 4]

async function withSickBroker(minInSync: number, sicken: (cluster: SickCluster) => void): Promise<SickCluster> {
  const cluster = await new SickCluster({ size: 4 }).start()
  cluster.configure('', 'min.insync.replicas', String(minInSync))
  await cluster.load([LEADER])
  sicken(cluster)
  await cluster.pass(20_000)
  expect(cluster.partition(0).isr).toEqual([LEADER, FOLLOWER])
  return cluster
}

async function stopSafely(cluster: SickCluster, stopped: number, plan: string): Promise<void> {
  cluster.stop(stopped)
  for (let ms = 0; ms < 15_000; ms += 100) {
    await cluster.pass(100)
    expect(cluster.partition(0).isr.length, `${plan}, after ${ms} ms`).toBeGreaterThan(1)
  }
  expect(cluster.partition(0).isr, `${plan}, at the end`).toContain(SICK)
}

it.each(SEEDS)('a stop that relies on a standby never takes the ISR below two replicas: seed %d', async (seed) => {
  const random = new SeededRandom(`takeover ${seed}`)
  const draw = (): number => random.uint32() / 2 ** 32
  const delayMs = Math.round(300 * 20 ** draw())
  const fault = draw() < 0.7 ? 'slowDisk' : 'addRoundTrip'
  const stopped = draw() < 0.5 ? LEADER : FOLLOWER
  const plan = `${fault} of ${delayMs} ms, stop of ${stopped}`
  const cluster = await withSickBroker(draw() < 0.5 ? 1 : 2, (started) => started[fault](SICK, delayMs))
  await cluster.pass(draw() * 10_000)
  const isStandby = await cluster.findsStandby(stopped)
  expect(isStandby || delayMs > 1_200, `${plan}: a small delay leaves a standby`).toBe(true)
  if (isStandby) await stopSafely(cluster, stopped, plan)
})

it('with min.insync.replicas=1, a standby takes the place of a broker that fails', async () => {
  const cluster = await withSickBroker(1, (started) => started.slowDisk(SICK, 1_200))
  cluster.links('cut', FOLLOWER)
  await cluster.pass(30_000)
  expect(cluster.partition(0).isr).toEqual([LEADER, SICK])
})

it('a partition has no standby while its leader does not respond', async () => {
  const cluster = await withSickBroker(2, (started) => started.slowDisk(SICK, 300))
  expect(await cluster.findsStandby(FOLLOWER)).toBe(true)
  cluster.machine(LEADER).stall(2_000_000)
  expect(await cluster.findsStandby(FOLLOWER)).toBe(false)
})

it.each([LEADER, FOLLOWER])(
  'a stop of broker %d waits until the controller trusts a disk that has hung',
  async (id) => {
    const cluster = await withSickBroker(2, (started) => started.slowDisk(SICK, Infinity))
    cluster.slowDisk(SICK, 300)
    for (let seconds = 0; !(await cluster.findsStandby(id)); seconds++) {
      expect(seconds).toBeLessThan(15)
      await cluster.pass(1_000)
    }
    await stopSafely(cluster, id, 'a disk on probation')
  },
)

it('an idle partition has a standby again after each restart of a roll', async () => {
  const cluster = await withSickBroker(2, (started) => started.slowDisk(SICK, 300))
  cluster.stopLoad()
  for (const id of [LEADER, SICK]) {
    await cluster.restart(id)
    await cluster.pass(6_000)
    expect(await cluster.findsStandby(FOLLOWER), `after the restart of ${id}`).toBe(true)
  }
  await stopSafely(cluster, FOLLOWER, 'an idle partition')
})
