/** Long work that pauses at each `yield`, after a few milliseconds at most. Its caller decides when it resumes. */
export type Steps<T = void> = Generator<void, T, void>

/** Does all steps now, and returns their result. */
export function allSteps<T>(steps: Steps<T>): T {
  for (;;) {
    const step = steps.next()
    if (step.done === true) return step.value
  }
}
