;; Decoders for LZ4 and snappy blocks. `node scripts/docs.ts --write` assembles this file into block-decoders.ts.
;;
;; A decoder reads the block [$at, $end) and writes from $to up to $limit. It returns the end of its output, or -1 if
;; the block is invalid or does not fit. Bytes are copied 16 or 32 at a time, so a decoder may read and overwrite up to
;; 32 bytes beyond these ranges. Blocks are at most 1 MiB, so no sum of lengths overflows.
(module
  (memory (export "memory") 0)

  ;; Fills [$to, $end) from $from, which must not be within the 15 bytes before $to.
  (func $copy (param $from i32) (param $to i32) (param $end i32)
    (loop $more
      (v128.store (local.get $to) (v128.load (local.get $from)))
      (v128.store offset=16 (local.get $to) (v128.load offset=16 (local.get $from)))
      (local.set $from (i32.add (local.get $from) (i32.const 32)))
      (local.set $to (i32.add (local.get $to) (i32.const 32)))
      (br_if $more (i32.lt_u (local.get $to) (local.get $end)))))

  ;; Fills [$to, $end) with the pattern [$from, $to), which must not be empty.
  (func $repeat (param $from i32) (param $to i32) (param $end i32)
    ;; A short pattern is doubled until it is long enough for $copy.
    (loop $double
      (if (i32.lt_u (i32.sub (local.get $to) (local.get $from)) (i32.const 16))
        (then
          (v128.store (local.get $to) (v128.load (local.get $from)))
          (local.set $to (i32.add (local.get $to) (i32.sub (local.get $to) (local.get $from))))
          (br_if $double (i32.lt_u (local.get $to) (local.get $end)))
          (return))))
    (call $copy (local.get $from) (local.get $to) (local.get $end)))

  ;; An LZ4 block alternates between literals and matches, and ends with literals. No match may begin before $window.
  ;; As in the reference decoder, a match begins at least 12 bytes before $limit, and at least 5 literals end the block.
  (func (export "lz4")
    (param $at i32) (param $end i32) (param $to i32) (param $limit i32) (param $window i32) (result i32)
    (local $token i32) (local $byte i32) (local $length i32) (local $from i32) (local $next i32)
    (local $last i32) (local $distance i32) (local $start i32)
    (local.set $start (local.get $to))
    (block $invalid
      (loop $sequence
        ;; This shortcut saves a third of the time. It takes sequences of up to 14 literals and a match of up to 48
        ;; bytes, which have at most 18 bytes of input. It leaves all others, valid or not, to the general code below.
        (block $general
          (loop $short
            (br_if $general (i32.ge_u (i32.add (local.get $at) (i32.const 18)) (local.get $end)))
            (br_if $general (i32.gt_u (i32.add (local.get $to) (i32.const 62)) (local.get $limit)))
            (local.set $token (i32.load8_u (local.get $at)))
            (local.set $length (i32.shr_u (local.get $token) (i32.const 4)))
            (br_if $general (i32.eq (local.get $length) (i32.const 15)))
            (local.set $last (i32.add (local.get $at) (local.get $length)))
            (local.set $next (i32.add (local.get $to) (local.get $length)))
            (local.set $distance (i32.load16_u offset=1 (local.get $last)))
            (br_if $general (i32.lt_u (local.get $distance) (i32.const 16)))
            (local.set $from (i32.sub (local.get $next) (local.get $distance)))
            (br_if $general (i32.lt_s (local.get $from) (local.get $window)))
            (local.set $length (i32.add (i32.and (local.get $token) (i32.const 15)) (i32.const 4)))
            (if (i32.eq (local.get $length) (i32.const 19))
              (then
                (local.set $length (i32.add (i32.load8_u offset=3 (local.get $last)) (i32.const 19)))
                (br_if $general (i32.gt_u (local.get $length) (i32.const 48)))
                (local.set $last (i32.add (local.get $last) (i32.const 1)))))
            (v128.store (local.get $to) (v128.load offset=1 (local.get $at)))
            (v128.store (local.get $next) (v128.load (local.get $from)))
            (v128.store offset=16 (local.get $next) (v128.load offset=16 (local.get $from)))
            (v128.store offset=32 (local.get $next) (v128.load offset=32 (local.get $from)))
            (local.set $to (i32.add (local.get $next) (local.get $length)))
            (local.set $at (i32.add (local.get $last) (i32.const 3)))
            (br $short)))

        (local.set $token (i32.load8_u (local.get $at)))
        (local.set $at (i32.add (local.get $at) (i32.const 1)))

        ;; The token's upper half is the number of literals. At its maximum, more bytes of the length follow.
        (local.set $length (i32.shr_u (local.get $token) (i32.const 4)))
        (if (i32.eq (local.get $length) (i32.const 15))
          (then
            (loop $more
              (br_if $invalid (i32.ge_u (local.get $at) (local.get $end)))
              (local.set $byte (i32.load8_u (local.get $at)))
              (local.set $at (i32.add (local.get $at) (i32.const 1)))
              (local.set $length (i32.add (local.get $length) (local.get $byte)))
              (br_if $more (i32.eq (local.get $byte) (i32.const 255))))))
        (local.set $from (local.get $at))
        (local.set $at (i32.add (local.get $at) (local.get $length)))
        (local.set $next (i32.add (local.get $to) (local.get $length)))
        (br_if $invalid (i32.gt_u (local.get $at) (local.get $end)))
        (br_if $invalid (i32.gt_u (local.get $next) (local.get $limit)))
        (v128.store (local.get $to) (v128.load (local.get $from)))
        (if (i32.gt_u (local.get $length) (i32.const 16))
          (then (call $copy (local.get $from) (local.get $to) (local.get $next))))
        (if (i32.eq (local.get $at) (local.get $end))
          (then
            (br_if $invalid
              (i32.and (i32.lt_u (local.get $length) (i32.const 5)) (i32.ne (local.get $to) (local.get $start))))
            (return (local.get $next))))
        (local.set $to (local.get $next))
        (br_if $invalid (i32.gt_u (i32.add (local.get $to) (i32.const 12)) (local.get $limit)))

        ;; A match has a two-byte distance. The token's lower half is its length minus 4, and is extended likewise.
        (local.set $from (i32.sub (local.get $to) (i32.load16_u (local.get $at))))
        (local.set $at (i32.add (local.get $at) (i32.const 2)))
        (local.set $length (i32.add (i32.and (local.get $token) (i32.const 15)) (i32.const 4)))
        (if (i32.eq (local.get $length) (i32.const 19))
          (then
            (loop $more
              (br_if $invalid (i32.ge_u (local.get $at) (local.get $end)))
              (local.set $byte (i32.load8_u (local.get $at)))
              (local.set $at (i32.add (local.get $at) (i32.const 1)))
              (local.set $length (i32.add (local.get $length) (local.get $byte)))
              (br_if $more (i32.eq (local.get $byte) (i32.const 255))))))
        (local.set $next (i32.add (local.get $to) (local.get $length)))
        (br_if $invalid (i32.eq (local.get $from) (local.get $to)))
        (br_if $invalid (i32.lt_s (local.get $from) (local.get $window)))
        (br_if $invalid (i32.gt_u (local.get $next) (local.get $limit)))
        (call $repeat (local.get $from) (local.get $to) (local.get $next))
        (local.set $to (local.get $next))
        (br_if $sequence (i32.lt_u (local.get $at) (local.get $end)))))
    (i32.const -1))

  ;; A snappy block is a series of literals and copies. Common compressors write no literal above 64 KiB and no
  ;; four-byte distance, so these are left to the general decoder.
  (func (export "snappy") (param $at i32) (param $end i32) (param $to i32) (param $limit i32) (result i32)
    (local $window i32) (local $tag i32) (local $kind i32) (local $length i32) (local $from i32) (local $next i32)
    (local.set $window (local.get $to))
    (block $invalid
      (loop $element
        (if (i32.eq (local.get $at) (local.get $end))
          (then (return (local.get $to))))
        (local.set $tag (i32.load8_u (local.get $at)))
        (local.set $at (i32.add (local.get $at) (i32.const 1)))
        (local.set $kind (i32.and (local.get $tag) (i32.const 3)))
        (local.set $length (i32.add (i32.shr_u (local.get $tag) (i32.const 2)) (i32.const 1)))
        (if (i32.eqz (local.get $kind))
          (then
            ;; This is a literal. A length of 61 or 62 means that the real length follows in one or two bytes.
            (local.set $from (local.get $at))
            (if (i32.gt_u (local.get $length) (i32.const 60))
              (then
                (br_if $invalid (i32.gt_u (local.get $length) (i32.const 62)))
                (local.set $from (i32.add (local.get $at) (i32.sub (local.get $length) (i32.const 60))))
                (if (i32.eq (local.get $length) (i32.const 61))
                  (then (local.set $length (i32.add (i32.load8_u (local.get $at)) (i32.const 1))))
                  (else (local.set $length (i32.add (i32.load16_u (local.get $at)) (i32.const 1)))))))
            (local.set $at (i32.add (local.get $from) (local.get $length)))
            (local.set $next (i32.add (local.get $to) (local.get $length)))
            (br_if $invalid (i32.gt_u (local.get $at) (local.get $end)))
            (br_if $invalid (i32.gt_u (local.get $next) (local.get $limit)))
            (call $copy (local.get $from) (local.get $to) (local.get $next)))
          (else
            ;; This is a copy with $kind bytes of distance. The tag of kind 1 holds three more bits of the distance.
            (br_if $invalid (i32.eq (local.get $kind) (i32.const 3)))
            (if (i32.eq (local.get $kind) (i32.const 1))
              (then
                (local.set $length
                  (i32.add (i32.and (i32.shr_u (local.get $tag) (i32.const 2)) (i32.const 7)) (i32.const 4)))
                (local.set $from
                  (i32.sub
                    (local.get $to)
                    (i32.or
                      (i32.shl (i32.shr_u (local.get $tag) (i32.const 5)) (i32.const 8))
                      (i32.load8_u (local.get $at))))))
              (else (local.set $from (i32.sub (local.get $to) (i32.load16_u (local.get $at))))))
            (local.set $at (i32.add (local.get $at) (local.get $kind)))
            (local.set $next (i32.add (local.get $to) (local.get $length)))
            (br_if $invalid (i32.gt_u (local.get $at) (local.get $end)))
            (br_if $invalid (i32.eq (local.get $from) (local.get $to)))
            (br_if $invalid (i32.lt_s (local.get $from) (local.get $window)))
            (br_if $invalid (i32.gt_u (local.get $next) (local.get $limit)))
            (call $repeat (local.get $from) (local.get $to) (local.get $next))))
        (local.set $to (local.get $next))
        (br $element)))
    (i32.const -1)))
