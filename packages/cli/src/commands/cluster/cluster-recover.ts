import { lockDirectory, processLogger, productionWorld } from '@millrace/runtime'
import { recoverNode, type RecoveryPlan } from '@millrace/server'
import { commandProcess } from '../../command-process.ts'
import { confirm, type ConfirmOptions } from '../../confirm.ts'
import { UsageError } from '../../failure.ts'
import { invalidSettings, nodeSettings, type SettingsOptions } from '../../node-settings.ts'
import { raiseOpenFiles } from '../../open-files.ts'
import { note, print, printJson, watchReader } from '../../output.ts'
import { printPlan } from '../../recover/plan-text.ts'
import { composeHost, podHost, type SurvivorHost } from '../../recover/survivor-host.ts'
import { onShutdownSignal, signalExitCode } from '../../signals.ts'
import { StatusLine } from '../../status-line.ts'

interface Options extends SettingsOptions, ConfirmOptions {
  readonly allowMissing?: boolean
  readonly compose?: readonly string[]
  readonly statefulset?: string
  readonly namespace?: string
  readonly node?: number
}

/** What the command prints with `--json`. */
interface Outcome {
  /** Null if the command has completed an interrupted recovery. */
  readonly plan: RecoveryPlan | null
  /** Null after a dry run. */
  readonly newClusterId: string | null
}

/** Recovers a cluster from one node: a stopped one on this machine, or one in a container. */
export async function recoverCluster(options: Options): Promise<void> {
  const { compose, statefulset, node, json = false } = options
  watchReader({ outlivesReader: true })
  const isContainer = compose !== undefined || statefulset !== undefined
  if (isContainer !== (node !== undefined))
    throw new UsageError(
      '--node goes with --compose or --statefulset, and they need it.',
      'For example: millrace cluster recover --compose deploy/compose.yaml --node 3',
    )
  const outcome = node === undefined ? await recoverHere(options) : await recoverContainer(node, options)
  if (json) return printJson(outcome)
  if (outcome.newClusterId === null) return note('Dry run: nothing was changed.')
  const next = isContainer ? 'The nodes are starting.' : 'Start this node, and start the others with empty disks.'
  print(`Recovered the cluster. Its ID is now ${outcome.newClusterId}.\n`)
  print(`${next} Writes with acks=all wait until min.insync.replicas are in sync again.\n`)
}

async function recoverHere(options: Options): Promise<Outcome> {
  // Give new files the permissions that the node gives them.
  process.umask(process.umask(0o077) | 0o007)
  const read = nodeSettings(options)
  if (options.config === undefined && read.settings.size === 0)
    throw new UsageError(
      'There are no settings for the surviving node.',
      'Give its properties file with --config, or its container with --compose or --statefulset.',
    )
  const { config } = read
  if (config === null) throw invalidSettings(read, options.config)
  raiseOpenFiles(config)
  const status = new StatusLine({ loggedMs: 5000 })
  let plan: RecoveryPlan | null = null
  const newClusterId = await recoverNode(productionWorld({ log: processLogger({ level: 'silent' }) }), config, {
    lock: lockDirectory,
    dryRun: options.dryRun === true,
    allowMissing: options.allowMissing === true,
    progress: (text) => status.show(() => text),
    confirm(planned) {
      status.clear()
      return present((plan = planned), options)
    },
  }).finally(() => status.clear())
  return { plan, newClusterId }
}

async function recoverContainer(node: number, options: Options): Promise<Outcome> {
  const { compose, statefulset = '', namespace, allowMissing = false, override = [] } = options
  const host: SurvivorHost = await (compose === undefined
    ? podHost(statefulset, node, namespace)
    : composeHost(compose, node))
  const common = [
    '--json',
    ...(allowMissing ? ['--allow-missing'] : []),
    ...override.map((line) => `--override=${line}`),
  ]
  const run = async (flag: string): Promise<Outcome> => JSON.parse(await host.run([...common, flag])) as Outcome
  let outcome: Outcome | null = null
  let released: Promise<void> | undefined
  const release = (): Promise<void> => (released ??= host.release(typeof outcome?.newClusterId === 'string'))
  onShutdownSignal((signal) => void release().finally(() => commandProcess().exit(signalExitCode(signal))))
  try {
    await host.stop()
    outcome = await run('--dry-run')
    if (outcome.plan !== null) await present(outcome.plan, options)
    if (options.dryRun !== true) outcome = await run('--yes')
    return outcome
  } finally {
    await release()
  }
}

/** Shows the plan, and rejects if the operator declines it. */
async function present(plan: RecoveryPlan, options: Options): Promise<void> {
  if (options.json !== true) printPlan(plan)
  // There is nothing to ask about a plan that the recovery will refuse.
  if (options.dryRun === true || (plan.damage.length > 0 && options.allowMissing !== true)) return
  const effects = (): readonly string[] => [
    `The other nodes (${plan.lostNodes.join(', ')}) must be stopped or empty. If they are only cut off from this one, they still accept writes.`,
  ]
  await confirm(options, { question: `Recover the cluster from node ${plan.nodeId}?`, effects })
}
