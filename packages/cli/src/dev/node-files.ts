import { MillraceError } from '@millrace/base'
import { existsSync, readFileSync, rmdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import { printError } from '../output.ts'

/** The maximum number of nodes that `millrace dev` can run. */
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

/** The directory in which a rehearsed restore keeps its changes to the bucket. It exists only for such a cluster. */
export function overlayDirectory(dir: string): string {
  return join(dir, 'bucket-overlay')
}

/** Returns the URL under which the cluster in this directory may use a bucket. */
export function bucketUrlFor(dir: string, url: string): string {
  const overlay = overlayDirectory(dir)
  return existsSync(overlay) ? `${url.trim()}#overlay=${pathToFileURL(overlay).href}` : url
}

/** The nodes that belong to the cluster in this directory. */
export function nodesWithData(dir: string): readonly number[] {
  const ids = Array.from({ length: MAX_NODES }, (_, at) => at + 1)
  return ids.filter((id) => existsSync(nodeFiles(dir, id).data) && !hasNeverJoined(nodeFiles(dir, id).data))
}

/** Whether a node failed or was stopped before it joined the cluster, and so does not count as a member. */
function hasNeverJoined(data: string): boolean {
  const meta = join(data, 'meta.properties')
  return existsSync(meta) && !/^cluster\.id=/m.test(readFileSync(meta, 'utf8'))
}

/**
 * Waits until no process has the nodes' data directories locked. If an earlier `millrace dev` was killed, its nodes may
 * still be shutting down. Rejects with `MillraceError` DIRECTORY_LOCKED on timeout.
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

/** Deletes a node's files, and then the directory if it is empty. */
export function removeNodeFiles(dir: string, id: number): void {
  for (const path of Object.values(nodeFiles(dir, id)) as string[]) rmSync(path, { recursive: true, force: true })
  try {
    rmdirSync(dir)
  } catch {
    // Ignore the error: another node still has files in the directory, or has just deleted it.
  }
}
