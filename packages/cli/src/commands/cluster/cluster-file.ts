import { writeFile } from 'node:fs/promises'
import { countText, MillraceError, pluralize } from '@millrace/base'
import type { Admin } from '@millrace/client'
import {
  applyCluster,
  type ApplyOptions,
  type ClusterFile,
  clusterFileSchema,
  type ClusterPlan,
  exportCluster,
  type FieldChange,
  loadClusterFile,
  planCluster,
  type PlannedChange,
  type ResourceKind,
  type TargetOptions,
} from '@millrace/operations'
import { RegistryError } from '@millrace/registry'
import { commandProcess } from '../../command-process.ts'
import { askYesOrNo } from '../../confirm.ts'
import { type ClusterOptions, withClient } from '../../connect.ts'
import { UsageError } from '../../failure.ts'
import { displayName, exactText, note, print, printJson, watchReader, writeOut } from '../../output.ts'
import { namesRegistry, registryConnection, toCliError } from '../../schemas/registry-access.ts'
import { valueText } from '../../setting-changes.ts'
import { onShutdownSignal } from '../../signals.ts'
import { readClusterName } from './cluster-name.ts'
import { requestJson } from '../connectors/connector.ts'

/** The exit code when the cluster differs from the file. Codes 1 and 2 are taken by failures and usage errors. */
const DRIFT_EXIT_CODE = 3
const PROGRESS_INTERVAL_MS = 1_000
const DEFAULT_WORKER = 'http://127.0.0.1:8083'

interface TargetFlags extends ClusterOptions, Pick<TargetOptions, 'skip'> {
  readonly registry?: string
  readonly connect?: string
}

interface ApplyFlags
  extends TargetFlags, Pick<ApplyOptions, 'allow' | 'throttle' | 'skipBackup' | 'updateSecrets' | 'development'> {
  readonly yes?: boolean
  readonly rotatePassword?: readonly string[]
}

interface ExportFlags extends TargetFlags {
  readonly prefix?: readonly string[]
  readonly output?: string
  readonly jsonSchema?: boolean
}

export async function plan(path: string, flags: ApplyFlags): Promise<void> {
  const file = await loadClusterFile(path)
  const result = await withTarget(flags, file, (target) =>
    planCluster(file, { ...flags, ...target, rotatePasswords: flags.rotatePassword }),
  )
  if (result.changes.length + result.extra.length > 0) commandProcess().exitCode = DRIFT_EXIT_CODE
  printPlan(result, flags)
}

export async function apply(path: string, flags: ApplyFlags): Promise<void> {
  const file = await loadClusterFile(path)
  const stop = new AbortController()
  let reportedAt = performance.now()
  const { changes } = await withTarget(flags, file, (target, admin) =>
    applyCluster(file, {
      ...flags,
      ...target,
      rotatePasswords: flags.rotatePassword,
      signal: stop.signal,
      onPlan(shown) {
        printPlan(shown, flags)
        // Handle signals, so that an interrupted reassignment can remove its throttle before the process exits.
        onShutdownSignal(() => interrupt(stop))
      },
      confirm: flags.yes ? undefined : (shown) => ask(shown, admin, stop.signal),
      onProgress(text) {
        if (performance.now() - reportedAt < PROGRESS_INTERVAL_MS && /^\S+ of /.test(text)) return
        reportedAt = performance.now()
        note(text)
      },
    }),
  )
  if (flags.json) printJson({ event: 'applied', changes: changes.length })
  else if (changes.length > 0) print(`Applied ${pluralize(changes.length, 'change')}.\n`)
}

function interrupt(stop: AbortController): void {
  note('Stopping after the changes in progress.')
  stop.abort(
    new MillraceError('REQUEST_REFUSED', 'The command was interrupted.', {
      fix: 'Run it again to make the remaining changes.',
    }),
  )
}

export async function exportFile(flags: ExportFlags): Promise<void> {
  const write = (text: string): Promise<void> =>
    flags.output === undefined ? writeOut(exactText(text, '\n\t')) : writeFile(flags.output, text)
  if (flags.jsonSchema) {
    watchReader({ outlivesReader: false })
    return write(`${JSON.stringify(await clusterFileSchema(), null, 2)}\n`)
  }
  const { yaml, document, warnings } = await withTarget(flags, null, (target) =>
    exportCluster({ ...target, prefixes: flags.prefix }),
  )
  // Indent JSON that goes to a file, because error messages and code reviews refer to line numbers.
  const indent = flags.output === undefined ? 0 : 2
  await write(flags.json || flags.output?.endsWith('.json') ? `${JSON.stringify(document, null, indent)}\n` : yaml)
  for (const warning of warnings) note(warning)
}

async function withTarget<T>(
  flags: TargetFlags,
  file: ClusterFile | null,
  use: (target: Required<TargetOptions>, admin: Admin) => Promise<T>,
): Promise<T> {
  const run = async (admin: Admin, connection: TargetOptions['connection']): Promise<T> => {
    // Default to the local registry and Connect worker only if the cluster is local too. They must not receive another
    // cluster's schemas and connectors.
    const isLocal = String(connection.bootstrap) === '127.0.0.1:9092'
    const usesDefault = (kind: ResourceKind): boolean =>
      isLocal && file !== null && file[kind].declared.size + file[kind].deleted.size > 0
    const url = flags.connect ?? (usesDefault('connectors') ? DEFAULT_WORKER : undefined)
    return use(
      {
        connection,
        skip: flags.skip,
        registry: namesRegistry(flags) || usesDefault('schemas') ? await registryConnection(flags) : undefined,
        connect:
          url === undefined ? undefined : (request) => requestJson({ ...flags, url }, request).catch(renameUrlFlag),
      },
      admin,
    )
  }
  return withClient(flags, ({ admin }, connection) => run(admin, { retryTimeoutMs: 10_000, ...connection }), {
    outlivesReader: true,
  }).catch((error: unknown) => {
    throw error instanceof RegistryError ? toCliError(error) : error
  })
}

/** Rewrites an error that mentions `--url` (the worker option of `millrace connector`) to say `--connect`. */
function renameUrlFlag(error: unknown): never {
  if (!(error instanceof MillraceError) || error.fix === null) throw error
  throw new MillraceError(error.code, error.message.replace(/^--url/, '--connect'), {
    fix: error.fix.replaceAll('--url', '--connect'),
  })
}

async function ask({ changes, clusterId }: ClusterPlan, admin: Admin, signal: AbortSignal): Promise<boolean> {
  const { stdin } = commandProcess()
  if (!stdin.isTTY)
    throw new UsageError(
      'There is no terminal to ask for confirmation. Nothing was changed.',
      'Use --yes to apply the plan.',
    )
  const name = await readClusterName(admin).catch(() => null)
  const cluster = name === null ? clusterId : `${name} (${clusterId})`
  return askYesOrNo(`Apply ${pluralize(changes.length, 'change')} to cluster ${cluster}?`, signal)
}

const SIGNS = { create: '+', update: '~', delete: '-' } as const

function printPlan(shown: ClusterPlan, { json }: ClusterOptions): void {
  if (json) return printJson({ event: 'plan', ...shown })
  const { changes, extra, warnings } = shown
  const lines = [
    ...changes.flatMap(changeLines),
    ...extra.map(
      (resource) => `? ${resourceText(resource)}${resource.field ? `: ${resource.field}` : ''} is not in the file`,
    ),
  ]
  const counts = Object.keys(SIGNS).map(
    (action) => `${countText(changes.filter((change) => change.action === action).length)} to ${action}`,
  )
  if (extra.length > 0) counts.push(`${countText(extra.length)} not in the file and left alone`)
  const risks = new Set(changes.flatMap((change) => change.risks.map(({ type }) => type)))
  const flag = risks.size === 0 ? '' : ` It needs --allow ${[...risks].join()}.`
  print(
    lines.length === 0
      ? 'No differences.\n'
      : `${lines.map(displayName).join('\n')}\n\nPlan: ${counts.join(', ')}.${flag}\n`,
  )
  for (const warning of warnings) note(warning)
}

function resourceText({ kind, name }: Pick<PlannedChange, 'kind' | 'name'>): string {
  return `${kind.slice(0, -1)} ${name}`
}

function changeLines(change: PlannedChange): readonly string[] {
  const fieldLine = ({ name, from, to }: FieldChange): string =>
    `    ${name}: ${change.action === 'create' ? '' : `${valueText(name, from)} -> `}${valueText(name, to)}`
  return [
    `${SIGNS[change.action]} ${resourceText(change)}`,
    ...change.fields.map(fieldLine),
    ...change.risks.map(({ type, message }) => `  ! ${type}: ${message}`),
  ]
}
