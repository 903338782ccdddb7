import { execFile, spawnSync } from 'node:child_process'
import { mkdtempDisposable, readFile, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { promisify } from 'node:util'

export const HAS_LIBREOFFICE: boolean = spawnSync('which', ['soffice']).status === 0

/** The filter that writes UTF-8 with commas, and quotes exactly the cells that hold text. */
const CSV = 'csv:Text - txt - csv (StarCalc):44,34,76,1,,0,true'

/** Opens a workbook in LibreOffice, and returns the rows of its first sheet as CSV. */
export async function openSpreadsheet(content: string | Uint8Array): Promise<readonly string[]> {
  await using directory = await mkdtempDisposable(join(tmpdir(), 'millrace-spreadsheet-'))
  const { path } = directory
  await writeFile(join(path, 'rows.xlsx'), content)
  const profile = `-env:UserInstallation=${pathToFileURL(join(path, 'profile')).href}`
  await promisify(execFile)('soffice', [profile, '--headless', '--convert-to', CSV, 'rows.xlsx'], { cwd: path })
  return (await readFile(join(path, 'rows.csv'), 'utf8')).trimEnd().split('\n')
}
