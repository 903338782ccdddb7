import { MillraceError } from '@millrace/base'
import { existsSync, readFileSync, rmdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { printError } from '../output.ts'

/** The maximum number of nodes of one `millrace dev`. */
export const MAX_NODES = 9
/** How long the nodes of a killed `millrace dev` may take to exit. */
const ENDING_MS = 40_000
const POLL_INTERVAL_MS = 100

/** The files of one node of `millrace dev`. */
export interface NodeFiles {
  readonly properties: string
  readonly log: string
  readonly data: string
}

export function nodeFiles(dir: string, id: number): NodeFiles {
  const path = join(dir, `n${id}`)
  return { properties: `${path}.properties`, log: `${path}.log`, data: path }
}

/** The nodes that belong to the cluster in this directory. */
export function nodesWithData(dir: string): readonly number[] {
  const ids = Array.from({ length: MAX_NODES }, (_, at) => at + 1)
  return ids.filter((id) => existsSync(nodeFiles(dir, id).data) && !hasNeverJoined(nodeFiles(dir, id).data))
}

/** A node that could not start, or was stopped before it joined the others, has no part in the cluster. */
function hasNeverJoined(data: string): boolean {
  const meta = join(data, 'meta.properties')
  return existsSync(meta) && !/^cluster\.id=/m.test(readFileSync(meta, 'utf8'))
}

/**
 * Resolves when no process uses the data of these nodes, or rejects with a `MillraceError` DIRECTORY_LOCKED if that takes too long. After a kill of
 * `millrace dev` its nodes end by themselves.
 */
export async function untilNodesEnded(dir: string): Promise<void> {
  const ids = nodesWithData(dir)
  if (ids.length === 0) return
  const { lockDirectory } = await import('@millrace/runtime')
  const isFree = async (id: number, isLast: boolean): Promise<boolean> => {
    try {
      await (await lockDirectory(nodeFiles(dir, id).data)).release()
      return true
    } catch (error) {
      if (isLast || !(error instanceof MillraceError) || error.code !== 'DIRECTORY_LOCKED') throw error
      return false
    }
  }
  let left = ENDING_MS / POLL_INTERVAL_MS
  for (const id of ids)
    while (!(await isFree(id, left === 0))) {
      if (left-- === ENDING_MS / POLL_INTERVAL_MS) printError(`Waiting for the nodes that are still using ${dir}\n`)
      await sleep(POLL_INTERVAL_MS)
    }
}

/** Deletes the files of a node, and the directory if it is empty then. */
export function removeNodeFiles(dir: string, id: number): void {
  for (const path of Object.values(nodeFiles(dir, id)) as string[]) rmSync(path, { recursive: true, force: true })
  try {
    rmdirSync(dir)
  } catch {
    // The directory still has files of another node, or another node has just deleted it.
  }
}
