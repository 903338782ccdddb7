import type { Cluster, LogLine } from '@millrace/chaos'

const LEVELS = ['debug', 'info', 'warn', 'error']

/** Returns all stderr output, and every log line that is not a JSON object with level, time, node and event. */
export function badLines(cluster: Cluster): string[] {
  const bad: string[] = []
  for (const node of cluster.nodes) {
    for (const text of node.output()) {
      const problem = problemOf(text, node.id)
      if (problem !== null) bad.push(`node ${node.id}: ${problem}: ${text.slice(0, 200)}`)
    }
    if (node.errors() !== '') bad.push(`node ${node.id}: standard error: ${node.errors().slice(0, 2_000)}`)
  }
  return bad
}

function problemOf(text: string, id: number): string | null {
  let line: Partial<LogLine>
  try {
    line = JSON.parse(text) as Partial<LogLine>
  } catch {
    return 'not JSON'
  }
  if (!LEVELS.includes(line.level ?? '')) return 'no level'
  if (Number.isNaN(Date.parse(line.time ?? ''))) return 'no time'
  if (line.node !== id) return 'wrong node'
  return typeof line.event === 'string' && line.event !== '' ? null : 'no event'
}
