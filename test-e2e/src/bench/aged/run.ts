// Starts a node three times on an aged directory, and measures each step.
import { setTimeout as sleep } from 'node:timers/promises'
import { millraceFrom } from '../../harness/cluster/node-program.ts'
import { FEW_INTERNAL_PARTITIONS, prepareCluster } from '../../harness/cluster/local-cluster.ts'
import { CLICK_BYTES, CLICKS, Contents, FIRST_OFFSET, type Sizes } from './contents.ts'
import { buildDirectory } from './directory.ts'
import { ProbedNode, type Usage } from './probed-node.ts'
import { READING_STEPS } from './reading-steps.ts'
import { expectSame, LATEST, LONG_TIMEOUT, Fixture, type Step, type Written } from './scene.ts'
import { click, REMOVING_STEPS, WRITING_STEPS } from './writing-steps.ts'

const LINES = [
  ...FEW_INTERNAL_PARTITIONS,
  'offsets.topic.replication.factor=1',
  'transaction.state.log.replication.factor=1',
  'transaction.state.log.min.isr=1',
  // Use a long session timeout. Otherwise a stalled node would reject requests, which this benchmark does not retry.
  'broker.session.timeout.ms=600000',
  // Use short intervals, so that steps do not wait for periodic tasks.
  'group.initial.rebalance.delay.ms=0',
  'group.lag.interval.ms=1000',
  'log.retention.check.interval.ms=1000',
  'log.cleaner.backoff.ms=1000',
  'log.segment.delete.delay.ms=0',
]

const START: Step = { name: 'start', run: start }

/** Resolves when every partition responds and has all acknowledged records. */
async function start(fixture: Fixture): Promise<void> {
  const { node, contents, written } = fixture
  node.launch()
  await node.listening(LONG_TIMEOUT.timeoutMs)
  for (const { topic, partition, endOffset } of contents.partitions) {
    let end = -1
    await fixture.until(async () => {
      end = (await fixture.listOffset(topic, LATEST, { partition }).catch(() => null))?.offset ?? -1
      return end >= 0
    })
    const acknowledged = topic === CLICKS ? FIRST_OFFSET + written.clicks : endOffset
    expectSame(`the end of ${topic}-${partition}`, Math.min(end, acknowledged), acknowledged)
  }
}

/** Starts writes that continue in the background until the node is killed. */
async function writeUntilKill(fixture: Fixture): Promise<void> {
  const { written, contents } = fixture
  const enough = written.clicks + contents.sizes.appendedBytes / CLICK_BYTES
  while (written.clicks < enough) await click(fixture, written.clicks)
  const goOn = async (): Promise<never> => {
    for (;;) await click(fixture, written.clicks)
  }
  goOn().catch(() => {})
}

async function stop({ node }: Fixture): Promise<void> {
  await node.kill('SIGTERM')
  expectSame('the exit code', node.exitCode, 0)
}

const STOP: Step = { name: 'stop', run: stop }
const USE = [...READING_STEPS, ...WRITING_STEPS]

/**
 * The steps of each phase. Every phase starts a new node process. If the process is still running when the phase ends,
 * it is killed.
 */
const PHASES = {
  'after a clean stop': [START, ...USE, { name: 'writes until the kill', run: writeUntilKill }],
  'after a kill': [START, ...USE, STOP],
  'after its own stop': [START, ...REMOVING_STEPS, STOP],
} as const satisfies Record<string, readonly Step[]>

export type Phase = keyof typeof PHASES

export interface Measurement {
  readonly phase: Phase
  readonly step: string
  readonly wallMs: number
  /** The resource usage, or null if the node could not report it. */
  readonly usage: Usage | null
  /** A wrong response, a crash or a hang; null if all went well. */
  readonly failure: string | null
}

export interface AgedRun {
  readonly sizes: Sizes
  /** The size of all segments. */
  readonly logBytes: number
  /** The measured steps. Steps after a failed start are missing. */
  readonly steps: readonly Measurement[]
}

export interface AgedOptions {
  readonly sizes: Sizes
  /** The entry file of the CLI that runs the node. */
  readonly main: string
  /** After this time a step counts as a hang, and its node is killed. */
  readonly stepTimeoutMs: number
  /** The names of steps that are left out. */
  readonly skipped?: readonly string[]
  readonly measured?: (step: Measurement) => void
}

export async function runAged(options: AgedOptions): Promise<AgedRun> {
  const { sizes, main } = options
  await using cluster = await prepareCluster(1, LINES, millraceFrom(main))
  const contents = new Contents(sizes)
  const topicBytes = await buildDirectory(cluster, contents)
  const newest = { offset: contents.historyEnd - 1, timestamp: contents.timeOf(contents.historyEnd - 1) }
  const written = { contents, topicBytes, newest, clicks: contents.clicks }
  const run = new Run(new ProbedNode(cluster.node(1), main), written, options)
  for (const phase of Object.keys(PHASES) as Phase[]) await run.runPhase(phase)
  return { sizes, logBytes: [...topicBytes.values()].reduce((sum, bytes) => sum + bytes), steps: run.steps }
}

class Run {
  readonly steps: Measurement[] = []
  private readonly node: ProbedNode
  private readonly written: Written
  private readonly options: AgedOptions

  constructor(node: ProbedNode, written: Written, options: AgedOptions) {
    this.node = node
    this.written = written
    this.options = options
  }

  async runPhase(phase: Phase): Promise<void> {
    const { process: node } = this.node
    for (const step of PHASES[phase]) {
      if (this.options.skipped?.includes(step.name) === true) continue
      // After a crash or hang, restart the node for the remaining steps.
      if (step !== START && !node.running) await this.measure(START)
      if (step !== START && !node.running) return
      const measured = { phase, step: step.name, ...(await this.measure(step)) }
      this.steps.push(measured)
      this.options.measured?.(measured)
      if (step === START && !node.running) return
    }
    await node.kill('SIGKILL')
  }

  private async measure(step: Step): Promise<Omit<Measurement, 'phase' | 'step'>> {
    const { node, options } = this
    await using fixture = new Fixture(node.process, this.written)
    let hang: string | null = null
    const watchdog = setTimeout(() => {
      hang = `not complete within ${options.stepTimeoutMs / 1000} s`
      void node.process.kill('SIGKILL')
    }, options.stepTimeoutMs)
    const beganMs = performance.now()
    const wrong = await this.captureFailure(step, fixture)
    const wallMs = performance.now() - beganMs
    const usage = await node.usage()
    clearTimeout(watchdog)
    const crash = node.process.running ? null : node.crash()
    return { wallMs, usage, failure: hang ?? crash ?? wrong }
  }

  private async captureFailure(step: Step, fixture: Fixture): Promise<string | null> {
    const { node } = fixture
    const ran = step.run(fixture).then(
      () => null,
      async (error: unknown) => {
        // Give the node time to exit, in case a crash caused this error. A crashing node closes its connections some
        // time before it exits.
        await sleep(1000)
        return error instanceof Error ? (error.message.split('\n')[0] ?? '') : String(error)
      },
    )
    if (step === STOP) return ran
    // End the step if the node exits, because a client would keep retrying.
    const ended = fixture.until(() => false).catch(() => `the node exited with ${node.exitCode ?? 'a signal'}`)
    return Promise.race([ran, ended.then((text) => text ?? null)])
  }
}
