/**
 * A potentially long computation, such as a comparison with many versions. It yields before each costly step, so that
 * other requests can run. Results are cached: a second run skips the finished steps without yielding.
 */
export type Work<T> = Generator<void, T>
