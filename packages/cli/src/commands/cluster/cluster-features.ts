import { confirm, type ConfirmOptions } from '../../confirm.ts'
import { type ClusterOptions, withClient } from '../../connect.ts'
import { UsageError } from '../../failure.ts'
import { print, printJson, displayName } from '../../output.ts'
import { printTable } from '../../tables.ts'
import { pairs } from '../../pairs.ts'

interface FeaturesOptions extends ClusterOptions {
  readonly downgrade?: boolean
  readonly dryRun?: boolean
}

/** Sets the given feature levels atomically, or shows the current levels if none are given. */
export async function features(given: readonly string[], options: FeaturesOptions): Promise<void> {
  if (given.length > 0) return setLevels(parseLevels(given), options)
  if (options.downgrade === true || options.dryRun === true)
    throw new UsageError('No feature level was given.', 'Specify one, such as share.version=2.')
  await withClient(options, async ({ admin }) => {
    const all = await admin.features.describe()
    if (options.json === true) for (const { name, ...feature } of all) printJson({ feature: name, ...feature })
    else
      printTable(
        ['FEATURE', 'LEVEL', 'MIN', 'MAX'],
        all.map(({ name, level, supported }) => [name, level, supported?.min ?? '-', supported?.max ?? '-']),
      )
  })
}

/** Finalizes an upgrade. Fails, even in a dry run, if a node is down or has not been upgraded. */
export async function finalize(options: FeaturesOptions & ConfirmOptions): Promise<void> {
  const validateOnly = options.dryRun === true
  const { previousLevel, level } = await withClient(options, async ({ admin }) => {
    const effects = async () => {
      const planned = await admin.features.finalize({ validateOnly: true })
      return planned.previousLevel === planned.level ? [] : ['A rollback to an earlier version will be impossible.']
    }
    if (!validateOnly) await confirm(options, { question: 'Finalize the upgrade?', effects })
    return admin.features.finalize({ validateOnly })
  })
  const change = `the metadata level from ${previousLevel} to ${level}`
  if (options.json === true) printJson({ previousLevel, level, done: !validateOnly })
  else if (previousLevel === level) print(`The cluster is already finalized at metadata level ${level}.\n`)
  else if (validateOnly)
    print(`All nodes are ready. Finalizing would raise ${change}, and prevent a rollback. Nothing was changed.\n`)
  else print(`Finalized the upgrade: raised ${change}. Nodes of earlier versions can no longer join.\n`)
}

async function setLevels(levels: Readonly<Record<string, number>>, options: FeaturesOptions): Promise<void> {
  const validateOnly = options.dryRun === true
  await withClient(options, async ({ admin }) => {
    const before = new Map((await admin.features.describe()).map(({ name, level }) => [name, level]))
    await admin.features.update(levels, { validateOnly, ...(options.downgrade === true && { downgrade: 'safe' }) })
    for (const [feature, level] of Object.entries(levels))
      if (options.json === true) printJson({ feature, level, done: !validateOnly })
      else
        print(
          validateOnly
            ? `${displayName(feature)} can be set to ${level}. Nothing was changed.\n`
            : `Set ${displayName(feature)} to ${level}. It was ${before.get(feature) ?? 0}.\n`,
        )
  })
}

function parseLevels(given: readonly string[]): Readonly<Record<string, number>> {
  return Object.fromEntries(
    Object.entries(pairs(given)).map(([feature, level]) => {
      if (/^\d{1,4}$/.test(level)) return [feature, Number(level)]
      throw new UsageError(
        `${feature}: "${level}" is not a feature level`,
        'Use a whole number, as in share.version=2.',
      )
    }),
  )
}
