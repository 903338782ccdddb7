// `erasure-checkpoint` lists the erasures that are applied to everything in a log directory. A damaged line names no
// erasure, so that erasure is merely applied again.
import { type Disk, type Done, readSmallFile, replaceSmallFile, type Uuid } from '@millrace/base'
import { ERASURES } from '../disk/file-names.ts'

/** The name of each applied erasure's topic, by the erasure's ID. */
export type AppliedErasures = ReadonlyMap<Uuid, string>

export function readApplied(disk: Disk, directory: string, done: Done<AppliedErasures>): void {
  readSmallFile(disk, `${directory}/${ERASURES}`, (error, bytes) => {
    const lines = new TextDecoder().decode(bytes ?? new Uint8Array(0)).matchAll(/^(\S+) (\S+)$/gm)
    done(error, new Map(Array.from(lines, ([, id = '', topic = '']) => [id, topic])))
  })
}

export function writeApplied(disk: Disk, directory: string, applied: AppliedErasures): (done: Done<void>) => void {
  const text = Array.from(applied, ([id, topic]) => `${id} ${topic}\n`).join('')
  return replaceSmallFile(disk, directory, ERASURES, new TextEncoder().encode(text))
}

/** Makes the broker apply the erasures of a topic again, or those of all topics if `topic` is undefined. */
export function forgetApplied(disk: Disk, directory: string, topic: string | undefined, done: Done<void>): void {
  readApplied(disk, directory, (error, applied) => {
    const kept = new Map([...applied].filter(([, name]) => topic !== undefined && name !== topic))
    if (error !== null || kept.size === applied.size) done(error)
    else writeApplied(disk, directory, kept)(done)
  })
}
