import { MillraceError } from '@millrace/base'
import type { Client } from '@millrace/client'
import type { Description } from '../../graph/describe.ts'
import { findMisaligned } from '../../graph/detours.ts'
import { compareTopologies, differenceAsText, topologyFingerprint } from '../../graph/difference.ts'
import { versionNumber } from '../../graph/history.ts'
import { buildOutline } from '../../graph/outline.ts'
import type { Incompatibility } from '../../graph/incompatibilities.ts'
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
import { checkTopics } from '../topics.ts'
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
  /** The problems that `strictGuards` would turn into refusals, if there are any. */
  readonly warnings?: readonly Incompatibility[]
}

/**
 * Compares a result of `app.describe('json')` with the version that has run on a cluster, as `app.run` does. It is
 * read-only. Rejects if the cluster does not respond, or a permission is missing.
 */
export async function checkVersion(
  client: Client,
  program: Description,
  { dropState = [], ...guards }: Pick<CheckOptions, 'dropState' | 'strictGuards'> = {},
): Promise<VersionCheck> {
  const comparison = await compareWithStored(client, buildOutline(program))
  const { stored } = comparison
  const ofSteps = await startupIncompatibilities(client, comparison, dropState)
  const first = ofSteps.length > 0 ? { refusals: ofSteps, warnings: [] } : await checkSchemas(client, program)
  const { refusals, warnings: ofTopics = [] } =
    first.refusals.length > 0 ? first : await topicIncompatibilities(client, comparison, guards)
  const warnings = [...first.warnings, ...ofTopics]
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
    return await checkVersion(client, program, { dropState, strictGuards: options.strictGuards ?? false })
  } finally {
    await release()
  }
}

async function topicIncompatibilities(
  client: Client,
  { topology, stored }: Comparison,
  guards: Pick<CheckOptions, 'strictGuards'>,
): Promise<Pick<VersionCheck, 'refusals' | 'warnings'>> {
  try {
    await checkNames(client, topology, new WarningLog(PROCESS, topology.name))
    const { counts } = await checkTopics(client, topology, { placements: stored?.description.placements })
    return findMisaligned(topology, counts, guards)
  } catch (error) {
    if (!(error instanceof MillraceError && error.code === 'CONFIG_INVALID')) throw error
    return { refusals: [{ step: null, why: error.message, fix: error.fix ?? '' }] }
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
