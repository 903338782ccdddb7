import { readFileSync, writeFileSync } from 'node:fs'

/**
 * Runs a scenario file. Lines with `#` are explanations, lines with `> ` are commands. Below each command is its
 * output, up to the next empty line or command. MILLRACE_REWRITE=1 replaces the expected output with the actual one.
 */
export function runTranscript(
  path: string,
  run: (command: string) => readonly string[],
): { expected: string; actual: string } {
  const expected = readFileSync(path, 'utf8')
  const lines: string[] = []
  let inOutput = false
  for (const line of expected.split('\n')) {
    if (line.startsWith('> ')) {
      lines.push(line, ...run(line.slice(2).trim()))
      inOutput = true
    } else if (line === '' || line.startsWith('#')) {
      lines.push(line)
      inOutput = false
    } else if (!inOutput) throw new Error(`${path}: this line is no explanation, command or output: ${line}`)
  }
  const actual = lines.join('\n')
  if (process.env['MILLRACE_REWRITE'] !== '1') return { expected, actual }
  writeFileSync(path, actual)
  return { expected: actual, actual }
}
