package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/cli/sessions"
	"github.com/kuberelay/kuberelay/internal/daemon/shells"
	"github.com/kuberelay/kuberelay/internal/run/guard"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

const recordingHelp = `

ID may be the beginning of one; a shell that still runs is read as far as it has
come. An argument with a dot or a slash is a FILE, whose use is not audited. An
encrypted recording is decrypted by this command: the process never has the key.

The recording of an ID is compared with its hash in the index while it is read.
If it was changed, an error follows the output, and the exit code is 1.`

// castReader finds and decrypts the recording that an argument names.
type castReader struct {
	archive
	identityFiles []string
}

func (r *castReader) addFlags(cmd *cobra.Command) {
	cmd.Flags().StringArrayVarP(&r.identityFiles, "identity", "i", nil, "Path of a file of age-keygen, with the key for an encrypted recording. Can be repeated.")
	r.archive.addFlags(cmd)
	if cmd.Args == nil {
		cmd.Args, cmd.ValidArgsFunction = exactly("ID or FILE"), r.suggestRecordings
	}
}

// source returns a source with the keys that --identity names.
func (r *castReader) source(name string) (sessions.Source, error) {
	identities, err := sessions.ReadIdentities(r.identityFiles)
	if err != nil {
		err = fmt.Errorf("--identity: %w", err)
	}
	return sessions.Source{Name: name, Identities: identities}, err
}

// read passes a recording to use, and then prints the notes about it. They go to standard error
// because a recording can imitate any text of the output.
func (r *castReader) read(ctx context.Context, cmd *cobra.Command, argument string, use func(*sessions.Cast) error) error {
	if argument == "" {
		return &usageError{cmd, errors.New("ID or FILE is empty")}
	}
	source, err := r.source(argument)
	if err != nil {
		return err
	}
	read := func(content io.Reader) error {
		notes, err := source.Use(content, use)
		for _, note := range notes {
			fmt.Fprintln(cmd.ErrOrStderr(), "note:", message.OneLine(note))
		}
		return err
	}
	if !isFile(argument) {
		// The entry comes first: a file that was opened before its shell's end does not have the entry's hash.
		var list shells.List
		unlisted := r.fetch(ctx, cmd, admin.SessionRequest{Action: "list", ID: argument, Limit: 1}, &list)
		return r.ask(ctx, cmd, admin.SessionRequest{Action: cmd.Name(), ID: argument}, func(content io.Reader) error {
			if len(list.Sessions) == 0 || list.More {
				return cmp.Or(unlisted, errors.New("the index has just changed: try again"))
			}
			source.Entry = &list.Sessions[0]
			return read(content)
		})
	}
	file, err := os.Open(argument)
	if err != nil {
		return asText(err)
	}
	defer file.Close()
	return asText(read(file))
}

var endingPlay = guard.At("play signal")

func newSessionsPlay(s streams) *cobra.Command {
	var r castReader
	var player sessions.Player
	cmd := &cobra.Command{
		Use:   "play ID|FILE [--from=OFFSET] [--speed=FACTOR]",
		Short: "Play a recording in this terminal",
		Long: `Shows what the client of a shell saw, until the end or Ctrl-C. Only what draws
on the screen is passed to your terminal: a recording cannot set its clipboard
or title, make it answer, or change its keyboard and mouse.` + recordingHelp,
		Example: `# Four times as fast
COMMAND 3fa9c1d2 --speed=4

# An encrypted recording, with its pauses in full
COMMAND 3fa9c1d2 --identity=auditor.key --idle-limit=0`,
		DisableFlagsInUseLine: true,
		RunE: func(cmd *cobra.Command, args []string) error {
			if valid := player.Speed > 0 && player.IdleLimit >= 0 && player.From >= 0; !valid { // NaN is not
				return &usageError{cmd, errors.New("--speed must be more than zero, and --idle-limit and --from at least zero")}
			}
			if screen := terminalScreen(s.out); screen != nil {
				player.Width, player.Height = screen.size()
				player.Early = s.err
			}
			ctx, cancel := context.WithCancel(cmd.Context())
			defer cancel()
			return r.read(ctx, cmd, args[0], func(cast *sessions.Cast) error {
				playing, stop := untilSignal(ctx)
				defer stop()
				// A second signal ends the process, also while it waits for a pipe.
				endingPlay.OnDone(playing, func() { cancel(); stop() })
				return player.Play(playing, s.out, cast)
			})
		},
	}
	cmd.Flags().SortFlags = false
	cmd.Flags().DurationVar(&player.From, "from", 0, "Begin at this offset, as search prints it. Earlier output is shown at once.")
	complete(cmd, "from")
	cmd.Flags().Float64Var(&player.Speed, "speed", 1, "How many times as fast as it happened.")
	cmd.Flags().DurationVar(&player.IdleLimit, "idle-limit", 2*time.Second, "Longer pauses are shortened to this; 0 keeps them.")
	complete(cmd, "speed")
	complete(cmd, "idle-limit")
	r.addFlags(cmd)
	return cmd
}

func newSessionsExport(s streams) *cobra.Command {
	var r castReader
	var format, stream string
	var timestamps bool
	streamNames := []string{"stdin", "stdout", "stderr"}
	formats := map[string]func(io.Writer, *sessions.Cast) error{
		"asciicast": sessions.ExportAsciicast,
		"text":      sessions.ExportText,
		"binary":    func(out io.Writer, c *sessions.Cast) error { return sessions.ExportBinary(out, c, stream) },
	}
	cmd := &cobra.Command{
		Use:   "export ID|FILE [--format=asciicast|text|binary]",
		Short: "Write a recording as asciicast or as plain text",
		Long: `Writes a recording to standard output, in one of three formats:

  asciicast  Everything, as asciicast v2. The file is safe to print, but other
             players pass all its escape sequences to your terminal.
  text       Lines without control characters, as the screen showed them: a
             wrapped line is whole, and an edited command is as it was run.
             Input is marked [input].
  binary     The first 64 KiB of a binary stream, such as that of kubectl cp.
             It is not written to a terminal.` + recordingHelp,
		Example: `# For asciinema
COMMAND 3fa9c1d2 > shell.cast

# What was on the screen, and when?
COMMAND 3fa9c1d2 --format=text --timestamps

# Which files did kubectl cp begin with? An archive is cut after 64 KiB,
# and tar then ends with an error
COMMAND 3fa9c1d2 --format=binary | tar -t`,
		DisableFlagsInUseLine: true,
		RunE: func(cmd *cobra.Command, args []string) error {
			switch {
			case formats[format] == nil:
				return &usageError{cmd, fmt.Errorf("--format %q: want asciicast, text or binary", format)}
			case stream != "" && format != "binary":
				return &usageError{cmd, errors.New("--stream works only with --format=binary")}
			case timestamps && format != "text":
				return &usageError{cmd, errors.New("--timestamps works only with --format=text")}
			case timestamps:
				formats[format] = sessions.ExportTimedText
			case stream != "" && !slices.Contains(streamNames, stream):
				return &usageError{cmd, fmt.Errorf("--stream %q: want stdin, stdout or stderr", stream)}
			case format == "binary" && terminalScreen(s.out) != nil:
				return errors.New("binary data is not written to a terminal: redirect the output to a file or a program")
			}
			return r.read(cmd.Context(), cmd, args[0], func(cast *sessions.Cast) error { return formats[format](s.out, cast) })
		},
	}
	cmd.Flags().SortFlags = false
	cmd.Flags().StringVar(&format, "format", "asciicast", "Output format. One of (asciicast|text|binary).")
	cmd.Flags().BoolVar(&timestamps, "timestamps", false, "If true, with --format=text, begin each line with its time.")
	cmd.Flags().StringVar(&stream, "stream", "", "With --format=binary, one of (stdin|stdout|stderr); by default the first that is binary.")
	complete(cmd, "format", keys(formats)...)
	complete(cmd, "stream", streamNames...)
	r.addFlags(cmd)
	return cmd
}
