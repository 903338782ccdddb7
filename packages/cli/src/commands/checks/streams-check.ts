import { pathToFileURL } from 'node:url'
import { type App, checkVersion, type Description, type VersionCheck } from '@millrace/streams'
import { commandProcess } from '../../command-process.ts'
import { type ClusterOptions, withClient } from '../../connect.ts'
import { UsageError } from '../../failure.ts'
import { printResult } from '../../output.ts'
import { readJson } from '../../text-files.ts'

interface CheckOptions extends ClusterOptions {
  readonly dropState?: readonly string[]
}

const FIX =
  "Give a module that exports the result of streams(), or a .json file with the result of app.describe('json')."

/** Checks whether the streams applications in a file could start. Exits with 1 if any could not. */
export async function checkStreams(file: string, options: CheckOptions): Promise<void> {
  const programs = await loadPrograms(file)
  await withClient(
    options,
    async (client) => {
      for (const program of programs) {
        const check = await checkVersion(client, program, { dropState: options.dropState ?? [] })
        if (check.outcome === 'refuse') commandProcess().exitCode = 1
        printResult(options, check, [...formatLines(check), ...formatWarnings(check)].join('\n'))
      }
    },
    { outlivesReader: true },
  )
}

async function importPrograms(file: string): Promise<unknown[]> {
  try {
    const exported = new Set(Object.values((await import(pathToFileURL(file).href)) as object))
    return [...exported].filter(isApp).map((app) => app.describe('json'))
  } catch (error) {
    throw new UsageError(`${file} cannot be read: ${(error as Error).message}`, FIX)
  }
}

async function loadPrograms(file: string): Promise<Description[]> {
  const found = file.toLowerCase().endsWith('.json') ? [readJson(file, FIX)] : await importPrograms(file)
  const programs = found.filter(isDescription)
  if (programs.length === 0) throw new UsageError(`${file} has no streams application.`, FIX)
  return programs
}

/**
 * Whether the value is a streams application. `instanceof` would fail, because the application loads its own copy of
 * the library.
 */
function isApp(value: unknown): value is App {
  const { describe, topology } = (value ?? {}) as Partial<App>
  return typeof describe === 'function' && typeof topology === 'function'
}

function isDescription(value: unknown): value is Description {
  const { application, parts, globalTables, internalTopics } = (value ?? {}) as Partial<Description>
  return typeof application === 'string' && [parts, globalTables, internalTopics].every(Array.isArray)
}

function formatLines({ application, outcome, storedVersion, changes, refusals }: VersionCheck): string[] {
  if (outcome === 'refuse')
    return [`${application} would refuse to start:`, ...refusals.flatMap(({ why, fix }) => [`- ${why}`, `  ${fix}`])]
  if (storedVersion === null)
    return [`${application} can start. It has not run on this cluster, and begins without state.`]
  const canResume = `${application} can resume with the state of version ${storedVersion}`
  return outcome === 'go-on'
    ? [`${canResume}.`]
    : [`${canResume}, with changes:`, ...changes.map((change) => `- ${change}`)]
}

function formatWarnings({ warnings = [] }: VersionCheck): string[] {
  return warnings.flatMap(({ why, fix }) => [`Warning: ${why}`, `  ${fix}`])
}
