import { parseStep, type Step, stepText } from './sequence.ts'

/** The responses of Apache Kafka to a sequence of requests. */
export interface Recording {
  readonly steps: readonly Step[]
  readonly answers: readonly string[]
}

/** Formats one line per request, with the response after an arrow. Blank lines separate the sequences. */
export function recordingText(recordings: readonly Recording[]): string {
  return recordings
    .map(({ steps, answers }) => steps.map((step, at) => `${stepText(step)} -> ${answers[at]}\n`).join(''))
    .join('\n')
}

export function parseRecordings(text: string): readonly Recording[] {
  return text.split('\n\n').map((sequence) => {
    const lines = sequence
      .trim()
      .split('\n')
      .map((line) => line.split(' -> ') as [string, string])
    return { steps: lines.map(([step]) => parseStep(step)), answers: lines.map(([, answer]) => answer) }
  })
}
