import type { Admin } from '@millrace/client'
import { type QuorumStatus, readQuorumStatus, toleranceText } from '@millrace/operations'
import { diagnoseVoters, NO_CONTROLLER } from '../judge/quorum.ts'
import { isNotController, isWithoutController, runningObservers } from '../watch/liveness.ts'
import { type CheckResult, orOk, toResults } from './check-result.ts'

/** Explains a failure to connect, if a broker has said that it cannot start without a controller. Throws any other. */
export function diagnoseRefusal(error: unknown): readonly CheckResult[] {
  if (!isNotController(error)) throw error
  const message = `${NO_CONTROLLER.message} Nothing else was checked, because the broker cannot start without one.`
  return toResults('controllers', [{ ...NO_CONTROLLER, message }])
}

/** Reports a cluster without an active controller, and voters that do not respond. */
export async function checkControllers(admin: Admin): Promise<readonly CheckResult[]> {
  try {
    const votes = await readQuorumStatus(admin)
    if (votes !== null) return diagnoseQuorum(votes, runningObservers(await admin.quorum.describe()))
    return orOk('controllers', [], 'There are no voters to check: the brokers report no quorum, as in ZooKeeper mode.')
  } catch (error) {
    if (!isWithoutController(error)) throw error
    return toResults('controllers', [NO_CONTROLLER])
  }
}

/** Judges the voters. An observer with the ID of a silent voter is the replacement of that voter. */
export function diagnoseQuorum(votes: QuorumStatus, observers: readonly number[] = []): readonly CheckResult[] {
  const { activeId, voters } = votes
  const found = [...toResults('controllers', diagnoseVoters(votes, observers))]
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

function evenVotersFix({ voters }: QuorumStatus, observers: readonly number[]): string {
  const candidate = observers.find((id) => !voters.includes(id))
  if (candidate !== undefined)
    return `Controller ${candidate} is running without a vote. Unless it is being retired: millrace quorum add-controller ${candidate}`
  if (voters.length === 2) return 'Start a third controller, and then add it: millrace quorum add-controller ID'
  return 'Start and add another controller, or remove the one that you are replacing: millrace quorum remove-controller ID'
}
