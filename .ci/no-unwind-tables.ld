/* For `.ci/dist`. The tables of the C runtime stay, because its start-up code names them. */
SECTIONS { /DISCARD/ : { *.rcgu.o(.eh_frame) } } INSERT AFTER .text;
