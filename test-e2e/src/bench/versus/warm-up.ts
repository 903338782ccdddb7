// Warm-ups that serve all loads. Each load has its own, too: see `Comparison`.
import { existsSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { FEW_PARTITIONS, isByteBound, type Load } from './loads.ts'
import type { MeasuredCluster } from './measured-cluster.ts'
import type { Plan } from './plan.ts'
import { percent, summary } from './report.ts'
import { compilerShare, isResting } from './results.ts'

const MIXED_SECONDS = 5
/** From here on, the loads themselves are the better warm-up. A JVM's compilers take more, because they are favored. */
const CALM_SHARE = { jvm: 0.15, v8: 0.05 }
const CALM_WINDOWS = 3
/** Long enough for the JVM to see the classes of a deployment, so that it keeps more of its compiled code when that one returns. */
const PREVIEW_MS = 40_000
const REHEARSAL_SECONDS = 5
const REHEARSAL_WINDOWS = 6
const MAX_FAILURES = 10
const POLL_MS = 200

interface WarmUp {
  readonly isOver: () => boolean
  readonly say: (text: string) => void
}

/** Compilers count calls, not bytes, so this has the requests of a load with little data and few clients. */
function lighten(load: Load): Load {
  return {
    ...load,
    partitions: Math.min(load.partitions, 12),
    writers: Math.min(load.writers, 2),
    readers: Math.min(load.readers, 1),
    rate: load.step === 'send' ? 40 : 0,
  }
}

/** Runs all loads at the same time. Code that is compiled for one load alone is discarded when the next takes another branch. */
export async function warmUpMixed(cluster: MeasuredCluster, { loads }: Plan, { isOver, say }: WarmUp): Promise<void> {
  const mix = loads
    .filter(({ step, isRamp }) => step !== 'read-backlog' && step !== 'work' && !isRamp)
    .filter(({ idlePartitions }) => idlePartitions === 0)
    .map(lighten)
  if (mix.length < 2) return
  try {
    for (let calm = 0; calm < CALM_WINDOWS && !isOver();) {
      const share = compilerShare(await cluster.favorCompilers(() => cluster.mix(mix, MIXED_SECONDS)))
      calm = share <= CALM_SHARE[cluster.system === 'Kafka' ? 'jvm' : 'v8'] ? calm + 1 : 0
      say(`all loads, ${cluster.system}, warm-up: compiling ${percent(share)}`)
    }
  } finally {
    await cluster.close()
  }
}

/** Warms Kafka up until a file exists. Nothing is measured, so the machine may be busy. It ends in the deployment of the first plan. */
export async function warmUpUntilFile(
  kafka: MeasuredCluster,
  plans: readonly [Plan, ...Plan[]],
  { file, say }: { readonly file: string; readonly say: WarmUp['say'] },
): Promise<void> {
  const [first] = plans
  const isOver = (): boolean => existsSync(file)
  let failures = 0
  // Timeouts are likely on a busy machine.
  const persist = async (work: () => Promise<unknown>): Promise<void> => {
    for (; !isOver() && failures < MAX_FAILURES; failures++)
      try {
        await work()
        return
      } catch (error) {
        say(`a warm-up failed: ${String(error)}`)
      }
  }
  for (const plan of plans.toReversed()) {
    await persist(() => kafka.deploy(plan.deployment, say))
    const endMs = plan === first ? Infinity : performance.now() + PREVIEW_MS
    await persist(() => warmUpMixed(kafka, plan, { say, isOver: () => isOver() || performance.now() > endMs }))
  }
  // The list grows while it is read.
  const cold = first.loads
    .map((load) => ({ ...load, partitions: Math.min(load.partitions, FEW_PARTITIONS) }))
    .toSorted((a, b) => Number(isByteBound(b)) - Number(isByteBound(a)))
  for (const load of cold)
    await persist(async () => {
      if (!(await rehearse(kafka, load, { isOver, say }))) cold.push(load)
    })
  // A failure may have left topics behind, which would burden Kafka alone.
  if (failures > 0) await kafka.reset(first.deployment, say).catch((error: unknown) => say(String(error)))
}

/** Returns whether the cluster has become warm in this load. */
async function rehearse(cluster: MeasuredCluster, load: Load, { isOver, say }: WarmUp): Promise<boolean> {
  try {
    for (let count = 0; count < REHEARSAL_WINDOWS && !isOver(); count++) {
      await cluster.prepareWindow(load, 'page cache')
      const window = await cluster.favorCompilers(() => cluster.window(REHEARSAL_SECONDS))
      say(`${load.name}, ${cluster.system}, warm-up: ${summary(window)}`)
      if (isResting(window)) return true
    }
    return false
  } finally {
    await cluster.close()
  }
}

/** Returns when the file was first seen, by `performance.now()`. */
export async function waitForFile(file: string): Promise<number> {
  while (!existsSync(file)) await sleep(POLL_MS)
  return performance.now()
}
