import { ErrorCode, NO_CONTROLLER_FIX } from '@millrace/base'
import { type Admin, KafkaError, TimeoutError } from '@millrace/client'
import { isUnresponsive, quorumMembers, type QuorumStatus, readQuorumStatus, toleranceText } from '@millrace/operations'
import { type CheckResult, orOk } from './check-result.ts'

const NO_CONTROLLER: CheckResult = {
  check: 'controllers',
  severity: 'problem',
  message: 'The cluster has no active controller, so nothing can be changed, and partitions get no new leaders.',
  fix: NO_CONTROLLER_FIX,
}

/** Explains a failure to connect, if a broker has said that it cannot start without a controller. Throws any other. */
export function diagnoseRefusal(error: unknown): readonly CheckResult[] {
  if (!hasCause(error, isNotController)) throw error
  return [
    {
      ...NO_CONTROLLER,
      message: `${NO_CONTROLLER.message} Nothing else was checked, because the broker cannot start without one.`,
    },
  ]
}

/** Reports a cluster without an active controller, and voters that do not respond. */
export async function checkControllers(admin: Admin): Promise<readonly CheckResult[]> {
  try {
    const votes = await readQuorumStatus(admin)
    if (votes !== null) return diagnoseQuorum(votes, await runningObservers(admin))
    return orOk('controllers', [], 'There are no voters to check: the brokers report no quorum, as in ZooKeeper mode.')
  } catch (error) {
    if (!isWithoutController(error)) throw error
    return [NO_CONTROLLER]
  }
}

/** The IDs of the controllers that are running without a vote. Kafka also lists brokers, but without an address. */
async function runningObservers(admin: Admin): Promise<readonly number[]> {
  return quorumMembers(await admin.quorum.describe())
    .filter((member) => member.role === 'observer' && member.address !== null && !isUnresponsive(member))
    .map(({ id }) => id)
}

/** Judges the voters. An observer with the ID of a silent voter is the replacement of that voter. */
export function diagnoseQuorum(votes: QuorumStatus, observers: readonly number[] = []): readonly CheckResult[] {
  const { activeId, voters, silent, behind = [] } = votes
  const found = silent.map((id): CheckResult => ({
    check: 'controllers',
    severity: 'problem',
    message: `Controller ${id} is a voter, but does not respond. Of the ${voters.length} voters ${toleranceText(votes)}.`,
    fix: silentVoterFix(id, observers),
  }))
  for (const id of behind)
    found.push({
      check: 'controllers',
      severity: 'problem',
      message: `Controller ${id} is a voter, but does not keep up with the metadata log. Of the ${voters.length} voters ${toleranceText(votes)}.`,
      fix: 'Check that it is running, and that the disk of its metadata log is neither hung nor full.',
    })
  if (voters.length % 2 === 0)
    found.push({
      check: 'controllers',
      severity: 'warning',
      message: `${voters.length} voters tolerate no more failures than ${voters.length - 1}.`,
      fix: found.length > 0 ? 'Fix the other problems of the controllers first.' : evenVotersFix(votes, observers),
    })
  const all = voters.length === 1 ? 'It is the only voter' : `All ${voters.length} voters respond`
  return orOk('controllers', found, `Controller ${activeId} is active. ${all}: ${toleranceText(votes)}.`)
}

function silentVoterFix(id: number, observers: readonly number[]): string {
  // A removal would also take the vote from the replacement, which has the same ID.
  if (observers.includes(id)) return 'Wait: its replacement is running, and gets the vote when it has caught up.'
  return `Start it, and check its log. If it is permanently lost, start a replacement with the same node.id, or remove it: millrace quorum remove-controller ${id}`
}

function evenVotersFix({ voters }: QuorumStatus, observers: readonly number[]): string {
  const candidate = observers.find((id) => !voters.includes(id))
  if (candidate !== undefined)
    return `Controller ${candidate} is running without a vote. Unless it is being retired: millrace quorum add-controller ${candidate}`
  if (voters.length === 2) return 'Start a third controller, and then add it: millrace quorum add-controller ID'
  return 'Start and add another controller, or remove the one that you are replacing: millrace quorum remove-controller ID'
}

/**
 * Whether an error means that there is no active controller. A timeout counts too: the broker has responded to other
 * requests, so it must be waiting for a controller.
 */
function isWithoutController(error: unknown): boolean {
  return hasCause(error, (cause) => cause instanceof TimeoutError || isNotController(cause))
}

function isNotController(error: Error): boolean {
  return error instanceof KafkaError && error.code === ErrorCode.NOT_CONTROLLER
}

function hasCause(error: unknown, matches: (cause: Error) => boolean): boolean {
  return error instanceof Error && (matches(error) || hasCause(error.cause, matches))
}
