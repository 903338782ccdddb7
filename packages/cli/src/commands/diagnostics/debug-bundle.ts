import { access, constants, writeFile } from 'node:fs/promises'
import { dirname } from 'node:path'
import { COMMIT, durationText, MillraceError, pluralize, sizeText, VERSION } from '@millrace/base'
import { type Admin, findAuthorizationError } from '@millrace/client'
import { createArchive } from '../../bundle/archive.ts'
import { addClusterFiles, addFindings } from '../../bundle/cluster-files.ts'
import { BundleContents } from '../../bundle/contents.ts'
import { addNodeFiles } from '../../bundle/node-files.ts'
import type { ConnectionSettings } from '../../client-settings.ts'
import { findNodes, withOwnAdmin } from '../../cluster-nodes.ts'
import { commandProcess } from '../../command-process.ts'
import { type ClusterOptions, withClient } from '../../connect.ts'
import { displayName, note, print, printJson } from '../../output.ts'
import { runChecks } from './doctor.ts'

interface BundleOptions extends ClusterOptions {
  readonly output?: string
  /** The duration of the CPU profiles, in milliseconds. */
  readonly profile: number
  readonly node?: readonly number[]
}

/** Writes a debug bundle and lists what could not be collected. Exits with 1 if no node supplied any data. */
export async function takeBundle(options: BundleOptions): Promise<void> {
  const takenAt = new Date().toISOString()
  const name = `millrace-bundle-${takenAt.replaceAll(/[-:]|\.\d+/g, '')}`
  const file = options.output ?? `${name}.tar.gz`
  const notWritable = (cause: Error): never => {
    const fix = 'Name another file with --output.'
    throw new MillraceError('IO_FAILED', `${file} cannot be written: ${cause.message}`, { cause, fix })
  }
  await access(dirname(file), constants.W_OK).catch(notWritable)
  const bundle = new BundleContents()
  const nodes = await withClient(options, ({ admin }, connection) => collect(bundle, { admin, connection }, options))
  const { files, missing, leftOut } = bundle
  const manifest = {
    takenAt,
    version: VERSION,
    commit: COMMIT,
    nodes,
    files: [...files.keys()].sort(),
    missing,
    leftOut,
  }
  bundle.addJson('manifest.json', manifest)
  const archive = await createArchive(name, files)
  await writeFile(file, archive, { mode: 0o600 }).catch(notWritable)
  if (nodes.length === 0) commandProcess().exitCode = 1
  if (options.json === true) return printJson({ file, bytes: archive.length, ...manifest })
  for (const { what, why } of missing) note(`Could not collect ${what}: ${displayName(why)}`)
  print(`Wrote ${file} (${sizeText(archive.length)}), with the data of ${pluralize(nodes.length, 'node')}.\n`)
  print('It has names and addresses, but no secrets or records. Its manifest.json lists what was left out.\n')
}

/** Fills the bundle, and returns the IDs of the nodes that supplied data. */
async function collect(
  bundle: BundleContents,
  { admin, connection }: { readonly admin: Admin; readonly connection: ConnectionSettings },
  options: BundleOptions,
): Promise<readonly number[]> {
  const { profile: profileMs } = options
  const ids = options.node ?? (await findNodes(admin, (error) => bundle.addMissing('the list of controllers', error)))
  const profiling = profileMs === 0 ? '' : `, with a CPU profile of ${durationText(profileMs)}`
  note(`Collecting from ${pluralize(ids.length, 'node')}${profiling}.`)
  // Run the checks before profiling. Starting a profile pauses the node, and that pause would distort the check
  // results.
  const [findings] = await Promise.all([
    bundle.attempt('the findings of millrace doctor', runChecks(options)),
    withOwnAdmin(connection, (own) => addClusterFiles(bundle, own)),
  ])
  if (findings !== null) addFindings(bundle, findings)
  const addNode = async (id: number): Promise<readonly number[]> => {
    try {
      await withOwnAdmin(connection, (own) => addNodeFiles(bundle, own, { id, profileMs }))
      note(`Collected node ${id}.`)
      return [id]
    } catch (error) {
      if (findAuthorizationError(error) !== null) throw error
      bundle.addMissing(`node ${id}`, error)
      return []
    }
  }
  return (await Promise.all(ids.map(addNode))).flat()
}
