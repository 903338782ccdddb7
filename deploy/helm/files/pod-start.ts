// What a pod does before its node starts.
import { existsSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Files, ID_DISTANCE, print, type Release } from './release.ts'

/** Several DNS servers with separate caches may answer in turn, so one right answer proves little. */
const AGREEING_ANSWERS = 8
const DNS_INTERVAL_MS = 250
const DNS_TIMEOUT_MS = 90_000
/** Matches a segment or the topic ID of a replica that has not been deleted. */
const REPLICA_FILE = /^[^/]+(?<!-delete|^remote-log-cache)\/(\d{20}\.log|partition\.metadata)$/

export interface DnsDeps {
  resolve(): Promise<readonly string[]>
  sleep(ms: number): Promise<unknown>
  now(): number
}

/**
 * Waits until the pod's name resolves to its address, and returns false at the deadline. A node that starts earlier
 * becomes a leader while clients and followers still connect to the address of its predecessor.
 */
export async function awaitDns(addresses: readonly string[], deps: DnsDeps): Promise<boolean> {
  const deadlineMs = deps.now() + DNS_TIMEOUT_MS
  for (let agreeing = 0; deps.now() < deadlineMs; await deps.sleep(DNS_INTERVAL_MS)) {
    const answer = await deps.resolve().catch(() => [])
    agreeing = answer.length > 0 && answer.every((address) => addresses.includes(address)) ? agreeing + 1 : 0
    if (agreeing === AGREEING_ANSWERS) return true
  }
  return false
}

/** Replaces each changed file atomically, because a running node may reload it. */
export function writeFiles(directory: string, files: Files): void {
  for (const [name, content] of files) {
    const path = join(directory, name)
    if (existsSync(path) && readFileSync(path).equals(content)) continue
    writeFileSync(`${path}.tmp`, content, { mode: 0o640 })
    renameSync(`${path}.tmp`, path)
  }
}

/** Removes the directories of processes that the pod no longer runs. Throws if one of them still has a replica. */
export function removeDrainedNodes(logDirectory: string, processes: Release['processes']): void {
  const parent = join(logDirectory, 'nodes')
  if (processes === 'auto' || !existsSync(parent)) return
  for (const id of readdirSync(parent).filter((name) => Number(name) >= processes * ID_DISTANCE)) {
    const directory = join(parent, id)
    const paths = readdirSync(directory, { recursive: true, encoding: 'utf8' })
    const replica = paths.find((path) => REPLICA_FILE.test(path))
    if (replica !== undefined)
      throw new Error(
        `processes=${processes} leaves out node ${id}, which still has ${join(directory, replica)}. Raise processes again, delete this pod, and run "millrace cluster drain ${id}".`,
      )
    // Only an operator deletes logs that a node has moved aside.
    const kept = paths.includes('stray') ? `${directory}-stray-${Date.now()}` : null
    if (kept !== null) renameSync(join(directory, 'stray'), kept)
    rmSync(directory, { recursive: true })
    print(`Deleted the directory of the drained node ${id}.${kept === null ? '' : ` Its stray logs are in ${kept}.`}`)
  }
}
