import { createWriteStream, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { renderPage } from '../page/render-page.ts'
import type { ChaosReport } from '../types.ts'

/** The files of a report. */
export interface ReportFiles {
  /** The HTML report. */
  readonly page: string
  /** The report as JSON, without the history. */
  readonly json: string
  /** The history as JSON, an operation on each line. */
  readonly history: string
}

/** A long history does not fit into one string. An operation that never completed has `null` as its end. */
export function* historyLines({ history }: Pick<ChaosReport, 'history'>): Generator<string> {
  for (const operation of history) yield `${JSON.stringify(operation)}\n`
}

/** Writes `report.html`, `report.json` and `history.jsonl` into a directory. Resolves with the paths. */
export async function writeReport(report: ChaosReport, directory: string): Promise<ReportFiles> {
  mkdirSync(directory, { recursive: true })
  const files = {
    page: join(directory, 'report.html'),
    json: join(directory, 'report.json'),
    history: join(directory, 'history.jsonl'),
  }
  await pipeline(Readable.from(historyLines(report)), createWriteStream(files.history))
  writeFileSync(files.json, `${JSON.stringify({ ...report, history: undefined }, null, 2)}\n`)
  writeFileSync(files.page, renderPage(report))
  return files
}
