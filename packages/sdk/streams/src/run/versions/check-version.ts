import { MillraceError } from '@millrace/base'
import type { Client } from '@millrace/client'
import type { Description } from '../../graph/describe.ts'
import { findMisaligned } from '../../graph/detours.ts'
import { compareTopologies, differenceAsText, topologyFingerprint } from '../../graph/difference.ts'
import { versionNumber } from '../../graph/history.ts'
import { buildOutline } from '../../graph/outline.ts'
import type { Incompatibility } from '../../graph/incompatibilities.ts'
import type { TopicPlacements } from '../../graph/placement.ts'
import type { Topology } from '../../graph/topology.ts'
import { openClient } from '../connection.ts'
import { type CheckOptions, checkSettings } from '../options.ts'
import { PROCESS } from '../process-world.ts'
import {
  checkNames,
  type Comparison,
  compareWithStored,
  startupIncompatibilities,
  buildSuccessor,
} from './stored-topology.ts'
import { checkSchemas } from './schema-check.ts'
import { planPlacements } from '../partitions/choose-placement.ts'
import { checkCounts, countPartitions, knownCounts } from '../partitions/counts.ts'
import { findSizes } from '../topics.ts'
import { WarningLog } from '../worker-log.ts'

/** What would happen if this application version replaced the version that is stored in the cluster. */
export interface VersionCheck {
  readonly application: string
  /**
   * What would happen if this version were started:
   *
   * - `go-on`: it starts, and all stateful steps are unchanged.
   * - `migrate`: it starts, and `changes` lists what is different.
   * - `refuse`: it does not start, and `refusals` lists the reasons.
   */
  readonly outcome: 'go-on' | 'migrate' | 'refuse'
  /** The number of the version that was started last; null if the application has never run. */
  readonly storedVersion: number | null
  /**
   * The differences from the previous version, with one sentence for each added, changed or dropped step. A further
   * sentence is included if the inputs are now divided among tasks differently.
   */
  readonly changes: readonly string[]
  readonly refusals: readonly Incompatibility[]
  /** What could not be checked, if anything. */
  readonly warnings?: readonly Incompatibility[]
}

/**
 * Compares a result of `app.describe('json')` with the version that has run on a cluster, as `app.run` does. It is
 * read-only. Rejects if the cluster does not respond, or a permission is missing.
 */
export async function checkVersion(
  client: Client,
  program: Description,
  { dropState = [] }: Pick<CheckOptions, 'dropState' | 'strictGuards'> = {},
): Promise<VersionCheck> {
  const comparison = await compareWithStored(client, buildOutline(program))
  const { stored } = comparison
  const ofSteps = await startupIncompatibilities(client, comparison, dropState)
  const first = ofSteps.length > 0 ? { refusals: ofSteps, warnings: [] } : await checkSchemas(client, program)
  const { warnings } = first
  const checkOwnTopics = (program as Checkable)[CHECK] ?? (() => checkTopics(client, comparison.topology))
  const refusals = first.refusals.length > 0 ? first.refusals : await checkOwnTopics(client)
  const changes = refusals.length > 0 ? [] : await describeChanges(client, comparison)
  return {
    application: program.application,
    outcome: refusals.length > 0 ? 'refuse' : changes.length > 0 ? 'migrate' : 'go-on',
    storedVersion: stored === null ? null : versionNumber(stored),
    changes,
    refusals,
    ...(warnings.length > 0 && { warnings }),
  }
}

/** See `app.check`. */
export async function checkApp(program: Description, options: CheckOptions): Promise<VersionCheck> {
  const { connection, dropState } = checkSettings(options)
  const { client, release } = openClient(connection, program.application)
  try {
    return await checkVersion(client, program, { dropState })
  } finally {
    await release()
  }
}

/** A description has no formats. This property lends it the application's, even in another copy of the library. */
const CHECK = Symbol.for('millrace.streams.checkTopics')

type Checkable = Description & { readonly [CHECK]?: (client: Client) => Promise<Incompatibility[]> }

/** Lets `checkVersion` check the placement of a description's keys, which depends on their formats. */
export function withTopicCheck(description: Description, given: Topology): Description {
  const value: Checkable[typeof CHECK] = async (client) => {
    const { topology, stored } = await compareWithStored(client, given)
    return checkTopics(client, topology, stored?.description.placements ?? {})
  }
  return Object.defineProperty(description, CHECK, { value })
}

/** Without `placements`, it checks only the names of the topics, and that the inputs exist. */
async function checkTopics(
  client: Client,
  topology: Topology,
  placements?: TopicPlacements,
): Promise<Incompatibility[]> {
  const log = new WarningLog(PROCESS, topology.name)
  try {
    await checkNames(client, topology, log)
    if (placements === undefined)
      return findMisaligned(topology, knownCounts(topology, await findSizes(client, topology)))
    const plan = await planPlacements({ client, topology, settings: { log } }, placements)
    const counts = countPartitions(topology, plan)
    checkCounts(topology, counts, plan.sizes)
    return findMisaligned(topology, counts)
  } catch (error) {
    if (!(error instanceof MillraceError && error.code === 'CONFIG_INVALID')) throw error
    return [{ step: null, why: error.message, fix: error.fix ?? '' }]
  }
}

async function describeChanges(client: Client, comparison: Comparison): Promise<string[]> {
  const { stored, description } = comparison
  if (stored === null || topologyFingerprint(stored.description) === topologyFingerprint(description)) return []
  const next = await buildSuccessor(client, comparison)
  const difference = compareTopologies(stored.description, description)
  const added = difference.added.filter((step) => next.history.since[step] === versionNumber(next))
  const lines = differenceAsText({ ...difference, added }).split('\n')
  for (const step of difference.added)
    if (!added.includes(step)) lines.push(`${step} was added again, and resumes with its state`)
  if (next.history.sharesTasksFrom === versionNumber(next))
    lines.push('the inputs are divided into different tasks, so all of them move to the new version at once')
  return lines.filter((line) => line !== '')
}
