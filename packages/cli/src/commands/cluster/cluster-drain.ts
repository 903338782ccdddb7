import { setTimeout as sleep } from 'node:timers/promises'
import {
  checkEmpty,
  checkUncordoned,
  type ClusterView,
  planDrainOrThrow,
  drainWarnings,
  emptyBroker,
  LONG_TIMEOUT,
  type Plan,
  quorumMembers,
  rejectHidden,
  removeVote,
  toleranceText,
  stopAdvice,
  uncordon,
  viewCluster,
  readQuorumStatus,
  quorumWithout,
} from '@millrace/operations'
import { sizeText } from '@millrace/base'
import type { Client } from '@millrace/client'
import { partitionsText, printPlan } from '../../balance/plan-output.ts'
import {
  cancelRunning,
  checkMoveOptions,
  noteEarlier,
  type MoveOptions,
  type MoveRun,
  runMoves,
} from '../../balance/run-moves.ts'
import { withClient } from '../../connect.ts'
import { UsageError } from '../../failure.ts'
import { note, print, printJson, printResult } from '../../output.ts'
import { WaitingLine } from '../../waiting-line.ts'

interface DrainOptions extends MoveOptions {
  /** Unregisters the broker when it has stopped. */
  readonly remove?: boolean
}

const POLL_INTERVAL_MS = 500
/** A broker is considered stopped once this many consecutive polls of the cluster have not listed it. */
const STOPPED_POLLS = 5

/** Moves all replicas and leaderships off a broker. */
export async function drain(id: number, options: DrainOptions): Promise<void> {
  checkMoveOptions(options)
  if (options.remove === true && (options.cancel === true || options.dryRun === true))
    throw new UsageError('--remove cannot be combined with --cancel or --dry-run.', 'Use one of them.')
  await withClient(options, async (client) => {
    const view = await viewCluster(client.admin)
    const broker = view.brokers.find((candidate) => candidate.id === id)
    if (broker === undefined)
      throw new UsageError(
        `Broker ${id} is not registered.`,
        `The brokers are ${view.brokers.map((registered) => registered.id).join(', ')}.`,
      )
    if (options.cancel === true) return cancel(client, id, options)
    await rejectHidden(client, view, id)
    const plan = planDrainOrThrow(view, id)
    for (const warning of drainWarnings(view, plan)) note(warning)
    if (options.dryRun === true) return printPlan(plan, view, options.json)
    if (options.remove === true) await announceRemoval(client, id)
    // Remove the node from the quorum before the user stops it. The removal needs a majority of the voters, and without
    // this node there might not be one.
    const emptied = async (): Promise<boolean> => {
      if (options.remove === true) await removeVoter(client, { id, options })
      return options.remove === true || mayStop(client, id)
    }
    const stop = await runMoves(client, options, (run) => moveAllReplicas(client, { run, id, options, emptied }))
    if (!stop.aborted && options.remove === true) await remove(client, { stop, id, options })
  })
}

interface Drain {
  readonly id: number
  readonly options: DrainOptions
}

interface DrainContext extends Drain {
  readonly run: MoveRun
  /** Called once the broker has no partitions left. Returns whether the broker may be stopped. */
  emptied(): Promise<boolean>
}

/** Moves all partitions off the broker, including partitions created during the drain. */
async function moveAllReplicas(client: Client, { run, id, options, emptied }: DrainContext): Promise<void> {
  const { mover, progress, stop } = run
  const planned = (plan: Plan, view: ClusterView): void => {
    progress.endLine()
    printPlan(plan, view, options.json)
  }
  await emptyBroker(client, { id, mover, stop, planned, waiting: noteEarlier })
  progress.endLine()
  const canStop = !stop.aborted && (await emptied())
  const { partitions: movedPartitions, bytes: movedBytes } = progress
  if (options.json === true)
    return printJson({ event: stop.aborted ? 'stopped' : 'drained', broker: id, movedPartitions, movedBytes })
  const what = `${partitionsText(movedPartitions)} moved, ${sizeText(movedBytes)} copied`
  if (!stop.aborted) {
    const done = movedPartitions === 0 ? '' : `: ${what}`
    return print(`Broker ${id} has no partitions${done}.${canStop ? ' It can be stopped.' : ''}\n`)
  }
  print(`Stopped: ${what}.\n`)
  note(`Run the same command again to resume, or undo the drain with: millrace cluster drain ${id} --cancel`)
}

async function mayStop({ admin }: Client, id: number): Promise<boolean> {
  const advice = stopAdvice(await readQuorumStatus(admin), id)
  if (advice.warning !== null) note(advice.warning)
  return advice.mayStop
}

/** If the node is also a voting controller, explains the effect of removing it. */
async function announceRemoval({ admin }: Client, id: number): Promise<void> {
  const rest = quorumWithout(await readQuorumStatus(admin), id)
  if (rest === null) return
  const voting = rest.voters.length === 1 ? '1 controller votes' : `${rest.voters.length} controllers vote`
  note(`Node ${id} is also a controller and loses its vote. Then ${voting}, of which ${toleranceText(rest)}.`)
}

async function removeVoter({ admin }: Client, { id, options }: Drain): Promise<void> {
  if (!(await removeVote(admin, id))) return
  if (options.json === true) printJson({ event: 'voteRemoved', broker: id })
  note(`Node ${id} is no longer a voter. To undo that: millrace quorum add-controller ${id}`)
}

/** Waits until the broker has stopped, and unregisters it. */
async function remove({ admin }: Client, { stop, id, options }: Drain & { readonly stop: AbortSignal }): Promise<void> {
  const isRunning = async (): Promise<boolean> =>
    (await admin.describeCluster(LONG_TIMEOUT)).brokers.some((broker) => broker.id === id)
  const waiting = (await isRunning()) ? new WaitingLine(`Waiting for you to stop broker ${id}`) : null
  // Require several consecutive polls, so that a brief disconnect is not mistaken for a shutdown.
  for (let polls = 0; polls < STOPPED_POLLS && !stop.aborted; polls = (await isRunning()) ? 0 : polls + 1)
    await sleep(POLL_INTERVAL_MS)
  waiting?.end()
  if (stop.aborted) return note(`Broker ${id} is still registered.`)
  await checkEmpty({ admin }, id)
  await admin.unregisterBroker(id, LONG_TIMEOUT)
  printResult(options, { event: 'removed', broker: id }, `Removed broker ${id} from the cluster.`)
}

async function cancel(client: Client, id: number, options: DrainOptions): Promise<void> {
  // Uncordon first. This ends any running drain command, which would otherwise restart the moves that we cancel.
  const isOpen = await uncordon(client, id)
  await cancelRunning(client, options, ({ replicas, to }) => replicas.includes(id) && !to.includes(id))
  if (!isOpen) return note(`Broker ${id} could not be uncordoned. Run this again when it is running.`)
  await checkUncordoned(client, id)
  printResult(options, { event: 'open', broker: id }, `Broker ${id} accepts new partitions again.`)
  note('To move existing partitions to it: millrace cluster balance')
  if (await isObserver(client, id))
    note(`Node ${id} is a controller but not a voter. To add it: millrace quorum add-controller ${id}`)
}

/**
 * Whether the node is an observer that could become a voter. A controller can be left in this state if an earlier
 * attempt to remove it was interrupted.
 */
async function isObserver({ admin }: Client, id: number): Promise<boolean> {
  const members = await admin.quorum.describe().then(quorumMembers, () => [])
  return members.some((member) => member.id === id && member.role === 'observer' && member.address !== null)
}
