import { durationText, MillraceError, ZERO_UUID } from '@millrace/base'
import { parseList } from '@millrace/settings'
import type { Admin, QuorumDescription, QuorumReplica } from '@millrace/client'
import { quorumMembers, quorumWithout, readQuorumStatus, removeVote } from '@millrace/operations'
import { confirm, type ConfirmOptions } from '../../confirm.ts'
import { type ClusterOptions, withClient } from '../../connect.ts'
import { print, printJson } from '../../output.ts'
import { printTable } from '../../tables.ts'

/** Lists the controllers: the leader, the other voters, and the observers. */
export async function describeQuorum(options: ClusterOptions): Promise<void> {
  await withClient(options, async ({ admin }) => {
    const rows = quorumMembers(await describeControllers(admin))
    if (options.json === true) return rows.forEach((row) => printJson({ ...row, idleMs: undefined }))
    printTable(
      ['CONTROLLER', 'ROLE', 'LAG', 'LAST-ANSWER', 'ADDRESS', 'DIRECTORY-ID'],
      rows.map(({ id, role, lag, idleMs, address, directoryId }) => [
        id,
        role,
        lag ?? '-',
        idleMs === null || idleMs === Infinity ? 'never' : `${durationText(idleMs)} ago`,
        address ?? '-',
        directoryId,
      ]),
    )
  })
}

/** Describes the quorum without Millrace's brokers, which are observers that store no metadata log. */
async function describeControllers(admin: Admin): Promise<QuorumDescription> {
  const quorum = await admin.quorum.describe()
  const hasLog = ({ directoryId }: QuorumReplica): boolean => directoryId !== ZERO_UUID
  return quorum.voters.some(hasLog) ? { ...quorum, observers: quorum.observers.filter(hasLog) } : quorum
}

/** Promotes a running controller to voter, using the directory ID and address that it has advertised. */
export async function addController(id: number, options: ClusterOptions): Promise<void> {
  await withClient(options, async ({ admin }) => {
    const { voters, observers, nodes } = await describeControllers(admin)
    const observer = observers.find((member) => member.id === id)
    const voter = voters.find((member) => member.id === id)
    // An earlier, interrupted command may already have added the voter.
    if (observer === undefined && voter !== undefined)
      return report(options, { id, directoryId: voter.directoryId, added: false }, 'is already a voter')
    if (observer === undefined) throw await missingController(admin, id)
    const listeners = nodes.find((node) => node.id === id)?.listeners ?? []
    await admin.quorum.addVoter({ id, directoryId: observer.directoryId, listeners })
    report(options, { id, directoryId: observer.directoryId, added: true }, 'is now a voter')
  })
}

function report({ json }: ClusterOptions, result: Readonly<Record<string, unknown>>, text: string): void {
  if (json === true) printJson(result)
  else print(`Controller ${String(result['id'])} ${text}.\n`)
}

async function missingController(admin: Admin, id: number): Promise<MillraceError> {
  if (await isOnlyBroker(admin, id))
    return new MillraceError('REQUEST_REFUSED', `Node ${id} is only a broker: its process.roles has no controller.`, {
      fix: 'Add controller to its process.roles, and a listener for it, and restart it; or start another node as a controller.',
    })
  return new MillraceError('REQUEST_REFUSED', `Controller ${id} is not connected to the active controller.`, {
    fix: 'Start it first, with the addresses of the current controllers in controller.quorum.bootstrap.servers.',
  })
}

/** Whether the node is a running broker without the controller role. False if its settings cannot be read. */
async function isOnlyBroker(admin: Admin, id: number): Promise<boolean> {
  const { brokers } = await admin.describeCluster()
  if (!brokers.some((broker) => broker.id === id)) return false
  const settings = await admin.brokerConfigs(id).catch(() => [])
  const roles = settings.find(({ name }) => name === 'process.roles')?.value
  return typeof roles === 'string' && !parseList(roles).includes('controller')
}

/** Removes a controller from the voters, whether it runs or not. */
export async function removeController(id: number, options: ClusterOptions & ConfirmOptions): Promise<void> {
  await withClient(options, async ({ admin }) => {
    const { voters, observers, nodes } = await describeControllers(admin)
    const voter = voters.find((member) => member.id === id)
    const observer = observers.find((member) => member.id === id)
    // An earlier, interrupted command may already have removed the voter, which then keeps running as an observer.
    if (voter === undefined && observer !== undefined)
      return report(options, { id, directoryId: observer.directoryId, removed: false }, 'is not a voter')
    // A controller that died while it was regaining its vote is listed only among the nodes.
    if (voter === undefined && !nodes.some((node) => node.id === id))
      throw new MillraceError('REQUEST_REFUSED', `Controller ${id} is not a voter.`, {
        fix: `The voters are ${voters.map((member) => member.id).join(', ')}.`,
      })
    const others = voters.filter((other) => other !== voter).map((other) => other.id)
    // The active controller refuses too, but with an error that the client retries until its timeout.
    if (others.length > 0) quorumWithout(await readQuorumStatus(admin), id)
    const effects = () => [
      `The cluster will depend on a majority of the remaining voters: ${others.join(', ') || 'none'}.`,
    ]
    if (!(await confirm(options, { question: `Remove controller ${id}?`, effects }))) return
    const removed = await removeVote(admin, id)
    report(options, { id, directoryId: voter?.directoryId ?? null, removed }, 'is no longer a voter')
  })
}
