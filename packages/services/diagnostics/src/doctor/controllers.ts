import { ErrorCode } from '@millrace/base'
import { type Admin, KafkaError, TimeoutError } from '@millrace/client'
import { toleranceText, type QuorumStatus, readQuorumStatus } from '@millrace/operations'
import { type CheckResult, orOk } from './check-result.ts'

/** Reports a cluster without an active controller, and voters that do not respond. */
export async function checkControllers(admin: Admin): Promise<readonly CheckResult[]> {
  try {
    const votes = await readQuorumStatus(admin)
    if (votes !== null) return diagnoseQuorum(votes)
    return orOk('controllers', [], 'There are no voters to check: the brokers report no quorum, as in ZooKeeper mode.')
  } catch (error) {
    if (!isWithoutController(error)) throw error
    return [
      {
        check: 'controllers',
        severity: 'problem',
        message: 'No controller is active, so nothing can be changed, and partitions get no new leaders.',
        fix: 'Start more than half of the nodes in controller.quorum.voters, and check their logs.',
      },
    ]
  }
}

export function diagnoseQuorum(votes: QuorumStatus): readonly CheckResult[] {
  const { activeId, voters, silent, behind = [] } = votes
  const found = silent.map((id): CheckResult => ({
    check: 'controllers',
    severity: 'problem',
    message: `Controller ${id} is a voter, but does not respond. Of the ${voters.length} voters ${toleranceText(votes)}.`,
    fix: `Start it, and check its log. If it is permanently lost, start a replacement with the same node.id, or remove it: millrace quorum remove-controller ${id}`,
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
      fix: 'Add one or remove one: millrace quorum add-controller, remove-controller',
    })
  const all = voters.length === 1 ? 'It is the only voter' : `All ${voters.length} voters respond`
  return orOk('controllers', found, `Controller ${activeId} is active. ${all}: ${toleranceText(votes)}.`)
}

/**
 * Whether an error means that there is no active controller. A timeout counts too: the broker has responded to other
 * requests, so it must be waiting for a controller.
 */
function isWithoutController(error: unknown): boolean {
  if (error instanceof TimeoutError || (error instanceof KafkaError && error.code === ErrorCode.NOT_CONTROLLER))
    return true
  return error instanceof Error && error.cause !== undefined && isWithoutController(error.cause)
}
