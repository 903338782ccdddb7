import { appendFileSync, copyFileSync, mkdtempSync, renameSync, rmSync, utimesSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { afterAll, expect, it } from 'vitest'
import { fileSource } from '../src/file/file-source.ts'
import { runSource, type SourceRun } from '../src/harness/run-source.ts'

const directory = mkdtempSync(join(tmpdir(), 'file-source-'))
const file = join(directory, 'lines.txt')
afterAll(() => rmSync(directory, { recursive: true }))

it('reads a long line, and refuses one that no broker accepts', async () => {
  const line = 'x'.repeat(1_000_000)
  writeFileSync(file, `${line}\n`)
  await using run = await runSource(fileSource, { file, topic: 'lines' })
  expect(await run.take(1)).toMatchObject([{ value: { value: line } }])
  await run.stop()
  writeFileSync(file, Buffer.alloc(150 * 2 ** 20, 'x'))
  const failing = await runSource(fileSource, { file, topic: 'lines' })
  await expect(failing.take(1)).rejects.toThrow(/a line with more than 100 MiB/)
  await failing.stop().catch(() => undefined)
})

const take = async (run: SourceRun, count: number): Promise<readonly unknown[]> =>
  (await run.take(count)).map(({ value }) => value.value)

it('resumes from an offset of the releases bfbfe45b and 3521d7e3', async () => {
  writeFileSync(file, 'één\r\ntwo\nthree\n')
  const offsets = [{ sourcePartition: { filename: file }, sourceOffset: { position: 11 } }]
  await using run = await runSource(fileSource, { file, topic: 'lines' }, { offsets })
  expect(await take(run, 1)).toEqual(['three'])
})

it('follows a file that is rotated or truncated', async () => {
  writeFileSync(file, 'first\n')
  await using run = await runSource(fileSource, { file, topic: 'lines' })
  expect(await take(run, 1)).toEqual(['first'])
  renameSync(file, `${file}.1`)
  appendFileSync(`${file}.1`, 'last of the old file\n')
  writeFileSync(file, 'first of the new file, which is longer\n')
  expect(await take(run, 2)).toEqual(['last of the old file', 'first of the new file, which is longer'])
  writeFileSync(file, 'short\n')
  expect(await take(run, 1)).toEqual(['short'])
})

/** Reads a file's first line, and returns a function that starts the task again. */
async function afterFirstLine(): Promise<() => Promise<SourceRun>> {
  for (const number of [1, 2]) rmSync(`${file}.${number}`, { force: true })
  writeFileSync(file, 'first\n')
  await using first = await runSource(fileSource, { file, topic: 'lines' })
  await first.take(1)
  await first.commit()
  return () => runSource(fileSource, { file, topic: 'lines' }, { offsets: first.offsets })
}

it('reads a copy of its file from the offset after a restart', async () => {
  const restart = await afterFirstLine()
  rmSync(file)
  writeFileSync(file, 'first\nsecond\n')
  await using run = await restart()
  expect(await take(run, 1)).toEqual(['second'])
})

it.each([renameSync, copyFileSync])('finishes a file that was rotated while it was stopped, by %o', async (rotate) => {
  const restart = await afterFirstLine()
  appendFileSync(file, 'rest\n')
  rotate(file, `${file}.1`)
  writeFileSync(file, 'a longer line\n')
  await using run = await restart()
  expect(await take(run, 2)).toEqual(['rest', 'a longer line'])
})

it('fails if its file was rotated twice while it was stopped', async () => {
  const restart = await afterFirstLine()
  renameSync(file, `${file}.2`)
  utimesSync(`${file}.2`, 0, 0)
  for (const path of [`${file}.1`, file]) writeFileSync(path, `a line of ${path}\n`)
  const run = await restart()
  await expect(run.take(1)).rejects.toThrow('its lines after byte 6 cannot be found')
  await run.stop().catch(() => undefined)
})

it('follows a file that is truncated and outgrows the offset between two reads', async () => {
  writeFileSync(file, 'first\n')
  await using run = await runSource(fileSource, { file, topic: 'lines' })
  await run.take(1)
  writeFileSync(file, 'a longer line\n')
  expect(await take(run, 1)).toEqual(['a longer line'])
})

it('fails at lines that were appended and truncated while backpressure held the task up', async () => {
  writeFileSync(file, 'early\n'.repeat(1_500))
  const run = await runSource(fileSource, { file, topic: 'lines' })
  await run.take(1)
  appendFileSync(file, 'unread\n'.repeat(50_000))
  await sleep(2_500)
  writeFileSync(file, 'new\n')
  await expect(take(run, 1_500)).rejects.toThrow('cannot be found')
  await run.stop().catch(() => undefined)
})

const ENCODINGS = {
  'UTF-8': (text: string) => Buffer.from(text),
  'UTF-16LE': (text: string) => Buffer.from(text, 'utf16le'),
  'UTF-16BE': (text: string) => Buffer.from(text, 'utf16le').swap16(),
}

const startAt = (position: number, settings: Readonly<Record<string, string>> = {}): Promise<SourceRun> =>
  runSource(
    fileSource,
    { file, topic: 'lines', ...settings },
    { offsets: [{ sourcePartition: { filename: file }, sourceOffset: { position } }] },
  )

it.each(Object.entries(ENCODINGS))(
  'reads %s with every line end, also after a restart within CR LF',
  async (name, encode) => {
    // In UTF-16, the characters of the last line contain the bytes for LF and CR.
    const lines = ['Anna', '', 'Zoë 😀', '上不']
    for (const mark of ['', '\uFEFF'])
      for (const end of ['\n', '\r\n', '\r']) {
        writeFileSync(file, encode(mark + lines.join(end) + end))
        for (const read of ['', `${mark}Anna${end.charAt(0)}`, `${mark}Anna${end}`]) {
          await using run = await startAt(encode(read).length, mark === '' ? { 'file.charset': name } : {})
          const rest = read === '' ? lines : lines.slice(1)
          expect(await take(run, rest.length)).toEqual(rest)
        }
      }
  },
)

it('continues from an offset in the middle of a UTF-16 line end', async () => {
  writeFileSync(file, '\uFEFFa\nb\n', 'utf16le')
  await using run = await startAt(5)
  expect(await take(run, 1)).toEqual(['b'])
})

it('reads Windows-1252, and a CR LF that is written in two parts', async () => {
  writeFileSync(file, 'Zoë \x80\r', 'latin1')
  await using run = await startAt(0, { 'file.charset': 'windows-1252' })
  expect(await take(run, 1)).toEqual(['Zoë €'])
  appendFileSync(file, '\nnext\r\n')
  expect(await take(run, 1)).toEqual(['next'])
})

it('delivers the lines before an invalid one, and then fails with its position', async () => {
  writeFileSync(file, 'one\nZoë\nthree\n', 'latin1')
  const run = await startAt(0)
  expect(await take(run, 1)).toEqual(['one'])
  await expect(run.take(1)).rejects.toThrow(/at byte 4 of .*lines.txt .* not text in UTF-8. Set file.charset/)
  await run.stop().catch(() => undefined)
})

it('skips an invalid line if errors are tolerated', async () => {
  writeFileSync(file, 'one\nZoë\n\xe6\xb3\nfour\n', 'latin1')
  await using run = await startAt(0, { 'errors.tolerance': 'all' })
  expect(await take(run, 2)).toEqual(['one', 'four'])
})

it('refuses UTF-16 without a byte order mark or a charset', async () => {
  writeFileSync(file, 'one\n', 'utf16le')
  const run = await startAt(0)
  await expect(run.take(1)).rejects.toThrow(/no byte order mark. Set file.charset/)
  await run.stop().catch(() => undefined)
})
