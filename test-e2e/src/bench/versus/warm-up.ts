// Warm-ups that are shared by all loads. See `Comparison` for the warm-up of each individual load.
import { existsSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { FEW_PARTITIONS, isByteBound, type Load } from './loads.ts'
import type { MeasuredCluster } from './measured-cluster.ts'
import type { Plan } from './plan.ts'
import { percent, summary } from './report.ts'
import { compilerShare, isResting } from './results.ts'

const MIXED_SECONDS = 5
/**
 * The warm-up with mixed loads ends when the JIT compilers use no more than this fraction of the CPU time. The JVM's
 * threshold is higher than V8's because the JVM's compiler threads run at a raised priority.
 */
const CALM_SHARE = { jvm: 0.15, v8: 0.05 }
const CALM_WINDOWS = 3
/**
 * The initial warm-up also runs each of the later deployments for this long, so that the JVM loads their classes early.
 * Loading a class later would invalidate JIT-compiled code.
 */
const PREVIEW_MS = 40_000
const REHEARSAL_SECONDS = 5
const REHEARSAL_WINDOWS = 6
const MAX_FAILURES = 10
const POLL_MS = 200

interface WarmUp {
  readonly isOver: () => boolean
  readonly say: (text: string) => void
}

/**
 * Returns a cheaper version of a load for warming up: the same kinds of request, with less data and fewer clients. JIT
 * compilation is triggered by call counts, so the data volume does not matter.
 */
function lighten(load: Load): Load {
  return {
    ...load,
    partitions: Math.min(load.partitions, 12),
    writers: Math.min(load.writers, 2),
    readers: Math.min(load.readers, 1),
    rate: load.step === 'send' ? 40 : 0,
  }
}

/**
 * Warms up with all loads at once. Code optimized for a single load would be deoptimized when the next load takes other
 * branches.
 */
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

/**
 * Warms up Kafka until `file` exists, and leaves Kafka running in the first plan's deployment. Nothing is measured, so
 * other work may run on the machine meanwhile.
 */
export async function warmUpUntilFile(
  kafka: MeasuredCluster,
  plans: readonly [Plan, ...Plan[]],
  { file, say }: { readonly file: string; readonly say: WarmUp['say'] },
): Promise<void> {
  const [first] = plans
  const isOver = (): boolean => existsSync(file)
  let failures = 0
  // Retry failures, because timeouts are likely on a busy machine.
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
  // A work queue: loads that are still cold are appended again during the loop.
  const cold = first.loads
    .map((load) => ({ ...load, partitions: Math.min(load.partitions, FEW_PARTITIONS) }))
    .toSorted((a, b) => Number(isByteBound(b)) - Number(isByteBound(a)))
  for (const load of cold)
    await persist(async () => {
      if (!(await rehearse(kafka, load, { isOver, say }))) cold.push(load)
    })
  // Reset after a failure, because leftover topics would put Kafka at a disadvantage.
  if (failures > 0) await kafka.reset(first.deployment, say).catch((error: unknown) => say(String(error)))
}

/** Runs a load as a warm-up, and returns whether the cluster is now warm. */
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

/** Waits for a file, and returns the `performance.now()` time at which it was first seen. */
export async function waitForFile(file: string): Promise<number> {
  while (!existsSync(file)) await sleep(POLL_MS)
  return performance.now()
}
