import { setTimeout as sleep } from 'node:timers/promises'
import type { Client } from '@millrace/client'
import {
  type ClusterNode,
  NoControllerError,
  nodesText,
  readNodes,
  refusalWithoutController,
  type StopCheck,
  stopEffects,
} from '@millrace/operations'
import { commandProcess } from '../../command-process.ts'
import { type ClusterOptions, withClient } from '../../connect.ts'
import { UsageError } from '../../failure.ts'
import { displayName, note, print, printJson } from '../../output.ts'
import { awaitStop, refusalAdvice, selectMachines } from '../../restart/machines.ts'
import { WaitingLine } from '../../waiting-line.ts'

const POLL_MS = 500

interface CanStopOptions extends ClusterOptions {
  readonly rack?: readonly string[]
  readonly wait?: boolean
  /** The longest wait, in milliseconds. */
  readonly timeout: number
  readonly allowDowntime?: boolean
}

/** Reports whether these nodes can stop now, and sets the exit code to 1 if they cannot. */
export async function reportCanStop(ids: readonly number[], options: CanStopOptions): Promise<void> {
  const { rack: racks = [] } = options
  if (ids.length + racks.length === 0)
    throw new UsageError('No node was given.', 'Give node IDs or a rack, as in: millrace cluster can-stop 1')
  const report = async (client: Client): Promise<void> => {
    const check = await judge(client, ids, options).catch((error: unknown) => refusalWithoutController(error, ids))
    if (!check.canStop) commandProcess().exitCode = 1
    if (options.json === true) return printJson(check)
    const subject = check.nodes.length > 0 ? nodesText(check.nodes) : 'these nodes'
    print(check.canStop ? `Yes, ${subject} can stop.\n` : `No, ${subject} cannot stop now.\n`)
    for (const effect of stopEffects(check)) print(`  ${displayName(effect)}\n`)
    if (!check.canStop) note(refusalAdvice(check))
  }
  // A closed pipe must not end the command with exit code 0, which means yes.
  await withClient(options, report, { outlivesReader: true })
}

async function judge(client: Client, ids: readonly number[], options: CanStopOptions): Promise<StopCheck> {
  const { rack: racks = [], allowDowntime = false } = options
  const deadlineMs = performance.now() + (options.wait === true ? options.timeout : 0)
  const nodes = await awaitNodes(client, deadlineMs)
  const stopping = selectMachines(nodes, [...ids, ...racks.flatMap((rack) => nodesIn(rack, nodes))]).flatMap(
    (machine) => machine.ids,
  )
  const unplaced = nodes.filter(({ id, rack }) => rack === null && !stopping.includes(id)).map(({ id }) => id)
  if (racks.length > 0 && unplaced.length > 0)
    note(`No rack is known for ${nodesText(unplaced)}. Add the ID of each one that stops too.`)
  return awaitStop(client, stopping, { allowDowntime, timeout: deadlineMs - performance.now() })
}

/** Lists the nodes, and waits until the deadline for the active controller that this needs. */
async function awaitNodes({ admin }: Client, deadlineMs: number): Promise<readonly ClusterNode[]> {
  let line: WaitingLine | undefined
  try {
    for (;;) {
      try {
        return (await readNodes(admin)).nodes
      } catch (error) {
        if (!(error instanceof NoControllerError) || performance.now() >= deadlineMs) throw error
      }
      line ??= new WaitingLine('Waiting for an active controller')
      await sleep(POLL_MS)
    }
  } finally {
    line?.end()
  }
}

function nodesIn(rack: string, nodes: readonly ClusterNode[]): readonly number[] {
  const ids = nodes.filter((node) => node.rack === rack).map(({ id }) => id)
  if (ids.length > 0) return ids
  const racks = [...new Set(nodes.flatMap((node) => node.rack ?? []))]
  throw new UsageError(
    `No broker is in rack "${rack}".`,
    racks.length === 0 ? 'No broker sets broker.rack.' : `The racks are ${displayName(racks.join(', '))}.`,
  )
}
